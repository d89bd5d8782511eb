/**
 * The checks that compare numbers within a tolerance, on a GPU whose products have three digits for
 * some shapes and seven for others. failures.test.ts runs this file on the stand-in with tensor cores.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import {
  defineRecipe,
  initialFlat,
  type Precision,
  type Recipe,
  type RunSettings,
  type Scalar,
  type Tensor,
} from '@lockstep/shared';
import { backendFor, loadBackend } from '@lockstep/tensorflow';
import { createCompute } from '../../../packages/worker/src/compute/compute.ts';
import { launch, root, temporaryDirectory } from '../../support/harness.ts';
import { isLong } from '../../support/form.ts';
import { relativeDistance } from '../../support/numerics.ts';

const { backend } = await loadBackend('cuda', undefined);
const { tf } = backend;
const inPrecision = (precision: Precision) =>
  backendFor({ execution: 'graph', precision }, backend);

/** A small network, whose loss is what `reduce` makes of its errors and a mask. */
const recipeWith = (reduce: (errors: Tensor, mask: Tensor) => Scalar): Recipe =>
  defineRecipe({
    name: 'masked',
    batchSize: 32,
    epochs: 1,
    data: { mask: { shape: [], dtype: 'float32' } },
    inputs: { noise: { shape: [32], distribution: 'normal' } },
    networks: {
      net: () =>
        tf.sequential({
          layers: [
            tf.layers.dense({ name: 'hidden', units: 32, inputShape: [32], activation: 'relu' }),
            tf.layers.dense({ name: 'out', units: 8 }),
          ],
        }),
    },
    phases: [
      {
        name: 'fit',
        updates: 'net',
        inputs: ['mask', 'noise'],
        loss: ({ networks, mask, noise }) => ({
          loss: reduce(tf.mean(tf.square(networks.net(noise)), 1), tf.abs(mask)),
        }),
      },
    ],
    optimizers: { net: { kind: 'sgd', learningRate: 1 } },
  });
const mean = recipeWith((errors) => tf.mean(errors));
const masked = recipeWith((errors, mask) => tf.div(tf.sum(tf.mul(errors, mask)), tf.sum(mask)));
const job = { phase: 0, round: 0, shards: [0], samples: new Uint8Array(4 * 16) };

async function open(recipe: Recipe, precision: Precision, settings: Partial<RunSettings> = {}) {
  const run = { seed: 1, batchSize: 32, shardCount: 2, ...settings };
  const compute = await createCompute({ backend: inPrecision(precision), recipe, run });
  compute.setWeights('net', 0, initialFlat(compute.manifests['net']!, 1, 0));
  return compute;
}

describe('TF32 on a GPU', () => {
  test('the simulated GPU rounds to TF32', async () => {
    const gradientIn = async (precision: Precision) =>
      (await (await open(mean, precision)).gradient(job)).flats[0]!;
    const distance = relativeDistance(await gradientIn('tf32'), await gradientIn('float32'));
    assert.ok(distance > 1e-4 && distance < 3e-2, String(distance));
  });

  test('the shard-mean check still detects empty shards', async () => {
    // Several shards would be weighted by the count.
    const compute = await open(masked, 'tf32', { batchSize: 16, shardCount: 1 });
    assert.equal((await compute.gradient(job)).outcomes[0]!.weight, 0);
  });

  test('a differentially private run computes in float32 and is accepted', async () => {
    const compute = await open(mean, 'float32', { privacy: { maxGradNorm: 1 } as never });
    assert.match(await compute.fingerprint(({ reason }) => assert.fail(reason)), /^\w{64}$/);
  });

  if (isLong)
    test("fit accepts the GPU's first loss as matching the script's", async (t) => {
      const options = {
        backend: 'cuda',
        shards: 1,
        runDir: join(await temporaryDirectory(t), 'run'),
      };
      const script = launch(t, [
        process.execPath,
        join(root, 'test/fixtures/fit-script.cjs'),
        JSON.stringify(options),
      ]);
      assert.equal((await script.exited).code, 0, script.output());
      assert.doesNotMatch(script.output(), /WARN/);
    });
});
