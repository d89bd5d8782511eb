/**
 * An evaluation's metrics, on TF.js's plain backend: whatever shards are asked for, the same
 * samples, and layers as outside training.
 */
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { describe, test } from 'node:test';
import {
  dataInputs,
  defineRecipe,
  initialFlat,
  LockstepError,
  type Recipe,
  sampleBlocks,
  sampleBytes,
  shardSizes,
  type Tf,
} from '@lockstep/shared';
import type { Backend } from '@lockstep/tensorflow';
import { createCompute } from '../compute.ts';

const tf = createRequire(import.meta.url)('@tensorflow/tfjs') as Tf;
await tf.setBackend('cpu');
const cpu: Backend = { name: 'cpu', device: 'cpu', tf, compile: (eager) => eager };

const recipe = defineRecipe({
  name: 'evaluated',
  batchSize: 8,
  epochs: 1,
  data: { x: { shape: [2], dtype: 'float32' } },
  inputs: { dice: { shape: [1], distribution: 'uniform' } },
  networks: {
    net: (library) =>
      library.sequential({
        layers: [
          library.layers.dense({ units: 3, name: 'hidden', inputShape: [2], activation: 'tanh' }),
          library.layers.dropout({ rate: 0.5, name: 'drop' }),
          library.layers.dense({ units: 1, name: 'output' }),
        ],
      }),
  },
  phases: [
    {
      name: 'only',
      updates: 'net',
      inputs: ['x'],
      loss: ({ networks, x }) => ({ loss: networks.net(x).mean() }),
    },
  ],
  evaluations: [
    {
      name: 'test',
      inputs: ['x', 'dice'],
      metrics: ({ networks, x, dice }) => ({
        output: networks.net(x).mean(),
        dice: dice.mean(),
        bias: networks.net.weights['output/bias']!.mean(),
      }),
    },
  ],
  optimizers: { net: { kind: 'sgd', learningRate: 1 } },
});

/** The samples of a split, of which a batch of `count` from `start` on is cut. */
const samples = Float32Array.from({ length: 40 }, (_, index) => Math.sin(index));

function bytesOf(rows: readonly number[]): Uint8Array {
  const values = Float32Array.from(
    rows.flatMap((row) => [samples[2 * row]!, samples[2 * row + 1]!]),
  );
  assert.equal(sampleBytes(sampleBlocks(dataInputs(recipe), rows.length)), values.byteLength);
  return new Uint8Array(values.buffer);
}

async function ready(from: Recipe = recipe) {
  const compute = await createCompute({
    backend: cpu,
    recipe: from,
    run: { seed: 7, batchSize: 8, shardCount: 3 },
  });
  for (const [network, manifest] of Object.entries(compute.manifests))
    compute.setWeights(network, 0, initialFlat(manifest, 7, 1));
  return compute;
}

describe('evaluation on a worker', () => {
  test("a shard's metrics are independent of other shards, with dropout off", async () => {
    const compute = await ready();
    const rows = { start: 11, count: 7 };
    const all = await compute.evaluate({
      evaluation: 0,
      rows,
      shards: [2, 0, 1],
      samples: bytesOf([11, 12, 13, 14, 15, 16, 17]),
    });
    const tensors = compute.tensorCount();
    const alone = await compute.evaluate({
      evaluation: 0,
      rows,
      shards: [1],
      samples: bytesOf([14, 15]),
    });
    assert.equal(compute.tensorCount(), tensors);
    assert.deepEqual(alone, [all[1]]);
    assert.deepEqual(
      all.map(({ shard, loss }) => [shard, loss]),
      [
        [0, 0],
        [1, 0],
        [2, 0],
      ],
    );
    const again = await compute.evaluate({
      evaluation: 0,
      rows: { start: 14, count: 2 },
      shards: [0, 1],
      samples: bytesOf([14, 15]),
    });
    const mean = (name: string): number =>
      (again[0]!.metrics[name]! + again[1]!.metrics[name]!) / 2;
    for (const name of ['output', 'dice'])
      assert.ok(Math.abs(mean(name) - all[1]!.metrics[name]!) < 1e-6, name);
    assert.equal(again.length, shardSizes(2, 2).length, 'no shard is empty');
    const averages = { net: new Float32Array(compute.manifests['net']!.length).fill(0.5) };
    const averaged = await compute.evaluate({
      evaluation: 0,
      rows,
      shards: [1],
      samples: bytesOf([14, 15]),
      averages,
    });
    assert.equal(averaged[0]!.metrics['bias'], 0.5);
    compute.dispose();
  });

  test('is covered by the fingerprint, which rejects a failing evaluation', async () => {
    const fingerprint = async (
      metrics: NonNullable<Recipe['evaluations']>[number]['metrics'],
    ): Promise<string> => {
      const compute = await ready({
        ...recipe,
        evaluations: [{ ...recipe.evaluations![0]!, metrics }],
      });
      return compute.fingerprint();
    };
    assert.notEqual(
      await fingerprint(() => ({ one: tf.scalar(1) })),
      await fingerprint(() => ({ one: tf.scalar(2) })),
    );
    const refused = (pattern: RegExp) => (error: unknown) =>
      error instanceof LockstepError &&
      error.code === 'recipe-invalid' &&
      pattern.test(error.message);
    await assert.rejects(
      fingerprint(() => ({ big: tf.ones([2, 3]) })),
      refused(/^Recipe 'evaluated', evaluation 'test': metric 'big' must be a float32 scalar/),
    );
    await assert.rejects(
      fingerprint((async () => ({})) as never),
      refused(/its metrics function must return an object of float32 scalars/),
    );
    await assert.rejects(
      fingerprint(() => {
        throw new Error('no such thing');
      }),
      refused(/evaluation 'test' failed: no such thing/),
    );
  });

  test('supports weighted means, and a weight of 0 gives 0 instead of NaN', async () => {
    const metrics: NonNullable<Recipe['evaluations']>[number]['metrics'] = ({ x }) => {
      const counts = tf.cast(tf.greater(x!, 0.9), 'float32');
      return { high: tf.div(tf.sum(tf.mul(x!, counts)), tf.sum(counts)) };
    };
    const weight: NonNullable<Recipe['evaluations']>[number]['weight'] = ({ x }) =>
      tf.sum(tf.cast(tf.greater(x!, 0.9), 'float32'));
    const compute = await ready({
      ...recipe,
      evaluations: [{ name: 'test', inputs: ['x'], metrics, weight }],
    });
    const outcomes = await compute.evaluate({
      evaluation: 0,
      rows: { start: 0, count: 3 },
      shards: [0, 1, 2],
      samples: bytesOf([0, 1, 2]),
    });
    assert.deepEqual(outcomes, [
      { shard: 0, loss: 0, metrics: { high: 0 }, weight: 0 },
      { shard: 1, loss: 0, metrics: { high: samples[2] }, weight: 1 },
      { shard: 2, loss: 0, metrics: { high: 0 }, weight: 0 },
    ]);
    compute.dispose();
  });
});
