/**
 * The ways in which a worker on `jit` adds the gradients of its shards: lazily, with the rows of
 * embeddings apart, packed for the wire, in one plan, and in buckets. The plain way has each shard's whole
 * gradient in an array, and adds these in their tree.
 */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { foldSums, type Recipe, shardsUnder, type Tensor, unpackGradient } from '@lockstep/shared';
import { type Backend, backendFor } from '@lockstep/tensorflow';
import { createCompute } from '../../packages/worker/src/compute/compute.ts';
import type {
  GradientAnswer,
  GradientJob,
} from '../../packages/worker/src/compute/gradient-job.ts';
import { toFlat } from '../../packages/worker/src/compute/recipe/lazy-sum.ts';
import { scaleRuns } from '../support/form.ts';
import { busyWeights, jit } from '../support/numerics.ts';
import { onTensors, watchPasses, withThreads } from '../support/watch-passes.ts';
import { assertNear, createRandom, type Random } from './compiled.ts';

/** Words go through two large embeddings or two small ones, and then through dense layers. */
function drawRecipe(
  { between }: Random,
  index: number,
): { recipe: Recipe; words: number; length: number } {
  const [words, length] = [index % 3 === 2 ? between(9, 30) : between(3000, 3500), between(3, 6)];
  const [widths, units] = [[between(11, 17), between(11, 17)], between(3, 40)];
  const recipe: Recipe = {
    name: 'words',
    batchSize: 8,
    epochs: 1,
    data: { x: { shape: [length], dtype: 'int32', classes: words } },
    inputs: { z: { shape: [2], distribution: 'normal' } },
    networks: {
      model(tf) {
        const { layers } = tf;
        const inputs = [tf.input({ shape: [2] }), tf.input({ shape: [length] })];
        const embedded = widths.map((outputDim, at) =>
          layers.embedding({ name: `table${at}`, inputDim: words, outputDim }).apply(inputs[1]!),
        );
        const joined = layers.concatenate().apply(embedded as never);
        // Many activations make a plan repeat its shards, and few make it stack them.
        const mixed =
          index % 3 === 2
            ? layers
                .upSampling2d({ size: [9, 9] })
                .apply(
                  layers
                    .reshape({ targetShape: [length, 1, widths[0]! + widths[1]!] })
                    .apply(joined),
                )
            : joined;
        const pooled = (index % 3 === 2 ? layers.globalMaxPooling2d({}) : layers.flatten()).apply(
          mixed,
        );
        const all = layers
          .concatenate()
          .apply([pooled, layers.dense({ name: 'noise', units: 3 }).apply(inputs[0]!)] as never);
        const hidden = layers.dense({ name: 'hidden', units, activation: 'tanh' }).apply(all);
        return tf.model({ inputs, outputs: layers.dropout({ rate: 0.25 }).apply(hidden) as never });
      },
    },
    phases: [
      {
        name: 'fit',
        updates: 'model',
        inputs: ['x', 'z'],
        loss({ tf, networks, x, z }) {
          const y = networks['model']!(z as Tensor, x as Tensor);
          return {
            // Sums of such small gradients would be denormal, which only generated code flushes.
            loss: tf.mul(tf.mean(tf.square(tf.sub(y, 0.7))), index % 4 === 3 ? 1e-35 : 1),
            metrics: { largest: tf.mean(tf.max(y, 1)) },
          };
        },
      },
    ],
    optimizers: { model: { kind: 'sgd', learningRate: 1 } },
  };
  return { recipe, words, length };
}

describe("a worker's sum of its shards on jit", () => {
  test('has the bits of whole gradients that are added in their tree, in every way', async (t) => {
    const backend = await jit();
    const taken = new Set<string>();
    for (let index = 0; index < scaleRuns(16); index += 1) {
      const random = createRandom(index);
      const { recipe, words, length } = drawRecipe(random, index);
      // The first shards have one sample more than the last one.
      const shardCount = random.between(5, 7);
      const run = {
        seed: index,
        batchSize: 3 * shardCount - 1,
        shardCount,
      };
      const open = async (own: Backend) => {
        const compute = await createCompute({ backend: own, recipe, run, warn: assert.fail });
        t.after(compute.dispose);
        compute.setWeights('model', 0, busyWeights(compute.manifests['model']!, index));
        return compute;
      };
      // With several threads, shards that are not stacked are computed by thread groups.
      const threads = [1, 1, 1, 2, 1, 6, 1, 3, 4][index % 9]!;
      const watched = watchPasses(withThreads(backend, threads), ({ shardCount: count, tables }) =>
        taken.add(
          `${count > 1 ? 'one plan' : 'one shard'}${tables.length > 0 ? ', with rows' : ''}`,
        ),
      );
      const [fast, plain] = [await open(watched), await open(onTensors(backend))];
      const eager = await open(backendFor({ execution: 'eager' }, backend));
      const all = [...Array(shardCount).keys()];
      // A plan for several shards is compiled at its fourth request.
      for (let round = 0; round < 7; round += 1) {
        // Some words come again, also the first and the last of the table.
        const ids = Int32Array.from({ length: run.batchSize * length }, () =>
          random.pick([
            0,
            1,
            words - 1,
            random.between(0, words - 1),
            random.between(0, words - 1),
          ]),
        );
        const job: GradientJob = {
          phase: 0,
          round,
          shards: all,
          sampled: all,
          samples: new Uint8Array(ids.buffer),
        };
        const singles: GradientAnswer[] = [];
        for (const shard of all) singles.push(await plain.gradient({ ...job, shards: [shard] }));
        const way = [
          {},
          { takesSparse: true },
          { shards: all.slice(1), takesSparse: true },
          {},
          {},
          { takesSparse: true },
          { inBuckets: true },
        ][round];
        const { nodes, flats, outcomes, pending } = await fast.gradient({ ...job, ...way });
        if (pending !== undefined) taken.add('buckets');
        for (const _ of pending?.order ?? []) await pending!.computeNext();
        pending?.close();
        const what = `recipe ${index}, round ${round}`;
        assert.deepEqual(
          outcomes,
          (way!.shards ?? all).map((shard) => singles[shard]!.outcomes[0]),
          what,
        );
        for (const [at, node] of nodes.entries()) {
          const leaves = shardsUnder(node, shardCount).map((shard, place) => ({
            node: { level: 0, index: place },
            flat: singles[shard]!.flats[0]!,
          }));
          const wanted = foldSums(leaves, leaves.length, (left, right) =>
            left.map((each, place) => each + right[place]!),
          );
          if (flats[at]!.length < wanted.length) taken.add('packed');
          assertNear([toFlat(unpackGradient(flats[at]!, wanted.length)!)], [wanted], 0, what);
        }
        if (round === 0)
          assertNear(flats, (await eager.gradient(job)).flats, 1e-5, `${what}, beside wasm`);
      }
    }
    assert.deepEqual([...taken].toSorted(), [
      'buckets',
      'one plan',
      'one plan, with rows',
      'one shard',
      'one shard, with rows',
      'packed',
    ]);
  });

  test('gives an embedding the same bits, whether the plan or the worker adds its rows', async (t) => {
    const backend = await jit();
    const width = 32;
    const length = 40;
    const run = { seed: 1, batchSize: 8, shardCount: 4 };
    // A shard looks up 80 rows, so a table of 16 times as many is the smallest that is returned as rows.
    const heights = [1279, 1280];
    const random = createRandom(0);
    const values = Float32Array.from({ length: 1280 * width }, () => random.between(-99, 99) / 77);
    const ids = Int32Array.from({ length: 8 * length }, () =>
      random.pick([0, 7, 1278, random.between(0, 1278)]),
    );
    const job = {
      phase: 0,
      round: 0,
      shards: [0, 1, 2, 3],
      sampled: [0, 1, 2, 3],
      samples: new Uint8Array(ids.buffer),
    };
    const found: Float32Array[] = [];
    for (const words of heights) {
      const recipe: Recipe = {
        name: 'table',
        batchSize: 8,
        epochs: 1,
        data: { x: { shape: [length], dtype: 'int32', classes: words } },
        inputs: {},
        networks: {
          model: (tf) =>
            tf.sequential({
              layers: [
                tf.layers.embedding({
                  name: 'table',
                  inputDim: words,
                  outputDim: width,
                  inputLength: length,
                }),
              ],
            }),
        },
        phases: [
          {
            name: 'fit',
            updates: 'model',
            inputs: ['x'],
            loss: ({ tf, networks, x }) => ({
              loss: tf.mean(tf.square(tf.sum(networks['model']!(x as Tensor), 1))),
            }),
          },
        ],
        optimizers: { model: { kind: 'sgd', learningRate: 1 } },
      };
      const watched = watchPasses(backend, ({ tables }) =>
        assert.equal(tables.length, words === heights[0] ? 0 : 1),
      );
      const compute = await createCompute({ backend: watched, recipe, run, warn: assert.fail });
      t.after(compute.dispose);
      compute.setWeights('model', 0, values.slice(0, words * width));
      // The first rounds compute their shards singly, and the last in one plan.
      for (let round = 0; round < 5; round += 1)
        found.push((await compute.gradient(job)).flats[0]!.slice(0, heights[0]! * width));
    }
    assert.ok(found[0]!.some((each) => each !== 0));
    for (const each of found) assert.deepEqual(each, found[0]);
  });
});
