/**
 * The graphs that TensorFlow gets do not change by accident. Unlike their results, they do not depend
 * on the processor, so their hashes are stored.
 *
 * If this fails, the bits of `tensorflow` and `cuda` may have changed. That needs a correction or a
 * measured gain, and a line in the changelog. UPDATE_GOLDEN=1 then rewrites the hashes.
 */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, mock, test } from 'node:test';
import { builtInRecipe, loadRecipe } from '@lockstep/models';
import { type Recipe, sha256 } from '@lockstep/shared';
import { recipeOf } from '../../bench/tutorial-models.ts';
import type { Backend } from '../../packages/tensorflow/src/backend/backend.ts';
import { loadTensorflow } from '../../packages/tensorflow/src/native/tensorflow.ts';
import { bindingOf } from '../../packages/tensorflow/src/native/binding/binding.ts';
import { createCompute } from '../../packages/worker/src/compute/compute.ts';
import { wholeRound } from '../numerics/two-workers.ts';
import { root } from '../support/harness.ts';
import { smallGpt } from '../support/small-gpt.ts';
import { requireBuild } from '../support/tensorflow.ts';

const file = join(root, 'test/fixtures/recorded-graphs.json');
const stored = JSON.parse(readFileSync(file, 'utf8')) as Record<string, string>;

const recurrentLayers = [
  ...['lstm', 'gru', 'simpleRNN'].map((kind) => ({ kind, units: 4, returnSequences: true })),
  { kind: 'activation', activation: 'relu6' },
];

const recipes: Readonly<Record<string, () => Promise<Recipe>>> = {
  'conv-gan': async () => builtInRecipe('conv-gan'),
  'wgan-gp': async () => builtInRecipe('wgan-gp'),
  classifier: async () => builtInRecipe('classifier'),
  diffusion: async () => builtInRecipe('diffusion'),
  gpt: async () => (await loadRecipe(smallGpt())).recipe,
  recurrent: async () => recipeOf({ batchSize: 6, shape: [2, 3], layers: recurrentLayers }),
};

/** Hashes the graphs of all phases, with the options of their sessions. None is compiled. */
async function hashGraphs(backend: Backend, recipe: Recipe): Promise<string> {
  const run = { seed: 1, batchSize: 6, shardCount: 3 } as const;
  const compute = await createCompute({ backend, recipe, run });
  const load = mock.method(bindingOf(backend.tf)!, 'loadSavedModel', () => {
    throw new Error('recorded');
  });
  try {
    for (const [name, { length, state }] of Object.entries(compute.manifests))
      compute.setWeights(
        name,
        0,
        new Float32Array(length),
        state && new Float32Array(state.length),
      );
    for (const phase of recipe.phases.keys())
      await assert.rejects(
        async () => compute.gradient(wholeRound(recipe, phase, 0, run)),
        /\(recorded\)/,
      );
    // A graph's folder is named after the hash of its bytes.
    return sha256(JSON.stringify(load.mock.calls.map((call) => call.arguments))).slice(0, 16);
  } finally {
    load.mock.restore();
    compute.dispose();
  }
}

describe('recorded graphs', () => {
  let backend: Backend | undefined;
  for (const [name, getRecipe] of Object.entries(recipes))
    test(`${name} keeps its graphs`, async (t) => {
      if (!requireBuild(t)) return;
      backend ??= await loadTensorflow();
      const hash = await hashGraphs(backend, await getRecipe());
      if (process.env['UPDATE_GOLDEN'] === '1') {
        stored[name] = hash;
        writeFileSync(file, `${JSON.stringify(stored, undefined, 2)}\n`);
      }
      assert.equal(hash, stored[name]);
    });
});
