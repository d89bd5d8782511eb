/** Recurrent layers, relu6 and embeddings on TensorFlow. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { initialFlat, type Recipe, sha256 } from '@lockstep/shared';
import { recipeOf } from '../../bench/tutorial-models.ts';
import type { Backend } from '../../packages/tensorflow/src/backend/backend.ts';
import { loadTensorflow } from '../../packages/tensorflow/src/native/tensorflow.ts';
import { createCompute } from '../../packages/worker/src/compute/compute.ts';
import { compareWithTfjs, randomRecurrentModel } from '../numerics/random-recurrent.ts';
import { loadNative, requireBuild } from '../support/tensorflow.ts';
import { withThreads } from '../support/watch-passes.ts';

describe('layers on TensorFlow', () => {
  test('random recurrent layers have the outputs and gradients of TF.js', async (t) => {
    const tf = await loadNative(t);
    if (!tf) return;
    for (let seed = 100; seed < 124; seed += 1)
      await compareWithTfjs(tf, `seed ${seed}`, () => randomRecurrentModel(tf, seed));
  });

  test('random recurrent layers have the second derivatives of TF.js', async (t) => {
    const tf = await loadNative(t);
    if (!tf) return;
    for (let seed = 100; seed < 106; seed += 1)
      await compareWithTfjs(tf, `seed ${seed}`, () => randomRecurrentModel(tf, seed), true);
  });

  test('relu6 has the outputs and gradients of TF.js, also under a gradient penalty', async (t) => {
    const tf = await loadNative(t);
    if (!tf) return;
    for (const create of [
      () => tf.layers.activation({ name: 'relu6', activation: 'relu6' }),
      () => tf.layers.reLU({ name: 'relu6', maxValue: 6 }),
    ]) {
      const first = { name: 'first', filters: 8, kernelSize: 1, inputShape: [4, 30] };
      const build = () => tf.sequential({ layers: [tf.layers.conv1d(first), create()] });
      const { stock, own } = await compareWithTfjs(tf, String(create), build, true);
      assert.ok(own < stock);
    }
  });
});

const batchSize = 11;
const steps = 60;
const words = 5000;

/** `factor` multiplies the loss. A tiny one takes the gradients to the edge of denormals. */
function textRecipe(
  outputDim: number,
  factor: number,
  middle: { kind: string; units?: number },
): Recipe {
  const layers = [
    { kind: 'embedding', inputDim: words, outputDim },
    middle,
    { kind: 'dense', units: 5001 },
  ];
  const recipe = recipeOf({ batchSize, shape: [steps], layers });
  const phase = recipe.phases[0]!;
  return {
    ...recipe,
    phases: [
      { ...phase, loss: (given) => ({ loss: given.tf.mul(phase.loss(given).loss, factor) }) },
    ],
  };
}

async function hashRound(
  backend: Backend,
  recipe: Recipe,
  shardCount: number,
  inBuckets = false,
): Promise<string> {
  const run = { seed: 1, batchSize, shardCount };
  const compute = await createCompute({ backend, recipe, run, warn: assert.fail });
  try {
    compute.setWeights('model', 0, initialFlat(compute.manifests['model']!, 1, 0));
    // Some words are frequent, and others rare.
    const ids = Float32Array.from(
      { length: batchSize * steps },
      (_, at) => words - 1 - (at ** 2 % (at % 2 ? 17 : words)),
    );
    const shards = [...Array(shardCount).keys()];
    const tensors = compute.tensorCount();
    const { flats, pending } = await compute.gradient({
      phase: 0,
      round: 0,
      shards,
      samples: new Uint8Array(ids.buffer),
      inBuckets,
    });
    assert.equal(pending !== undefined, inBuckets);
    for (const _ of pending?.order ?? []) await pending!.computeNext();
    pending?.close();
    assert.equal(compute.tensorCount(), tensors);
    assert.ok(flats[0]!.subarray(0, 7 * words).some((value) => value !== 0));
    return sha256(new Uint8Array(flats[0]!.slice().buffer));
  } finally {
    compute.dispose();
  }
}

describe("a worker's sum of shards", () => {
  for (const [title, recipe, shardCount] of [
    ['one shard', textRecipe(8, 1, { kind: 'globalAveragePooling1d' }), 1],
    [
      'an uneven tree and rows of odd width',
      textRecipe(7, 1, { kind: 'globalAveragePooling1d' }),
      7,
    ],
    [
      'gradients that vanish in a recurrent layer',
      textRecipe(9, 1e-30, { kind: 'gru', units: 8 }),
      11,
    ],
  ] as const)
    test(`used rows give the bits of whole tables, with ${title}`, async (t) => {
      if (!requireBuild(t)) return;
      const backend = await loadTensorflow();
      const threaded = withThreads(backend, 2);
      const whole: Backend = {
        ...threaded,

        readerOf: undefined,
        compile: (eager) => Object.assign(threaded.compile(eager), { sparse: () => undefined }),
      };
      const wanted = await hashRound(whole, recipe, shardCount);
      const readerOf = t.mock.fn(backend.readerOf);
      assert.equal(await hashRound({ ...backend, readerOf }, recipe, shardCount), wanted);
      assert.equal(
        readerOf.mock.calls[0]!.arguments[0].shape[0],
        Math.ceil(batchSize / shardCount) * steps,
      );
      assert.equal(await hashRound(backend, recipe, shardCount, true), wanted);
    });
});
