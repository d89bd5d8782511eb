/**
 * On WebAssembly, and so in a process of its own: TF.js's `cpu` backend takes minutes for these
 * networks.
 */
import assert from 'node:assert/strict';
import test from 'node:test';
import { builtInRecipe, recipeNames } from '@lockstep/models';
import { initialFlat } from '@lockstep/shared';
import { loadWasm } from '../../packages/tensorflow/src/wasm/wasm.ts';
import { buildNetworks } from '../../packages/worker/src/networks/networks.ts';
import { createRecipeRunner } from '../../packages/worker/src/compute/recipe/recipe-runner.ts';
import {
  areMeansOfShards,
  type MeansOf,
} from '../../packages/worker/src/compute/recipe/shard-means.ts';

test('the losses of built-in recipes are means over the batch', async () => {
  const backend = await loadWasm();
  // The larger ones have the losses of these.
  for (const name of recipeNames.filter(
    (each) => !['distilgpt2', 'gpt2', 'llama', 'dpo', 'stylegan'].includes(each),
  )) {
    const recipe = builtInRecipe(name);
    if (recipe.bases !== undefined) continue;
    const networks = await buildNetworks(backend.tf, recipe);
    const runner = createRecipeRunner(backend, recipe, networks, 2);
    const weights = Object.fromEntries(
      Object.entries(networks).map(([network, { manifest, split, splitState }]) => [
        network,
        [
          ...split(initialFlat(manifest, 1, 1)),
          ...(manifest.state === undefined ? [] : splitState(initialFlat(manifest.state, 1, 2))),
        ],
      ]),
    );
    for (const [index, { inputs }] of recipe.phases.entries()) {
      let computed = 0;
      const meansOf: MeansOf = async (count, rows) => {
        const stats = await runner.loss(index, weights)(count, rows);
        computed += 1;
        return stats;
      };
      assert.ok(await areMeansOfShards(recipe, inputs, 1, meansOf), name);
      // A loss that throws passes the check.
      assert.equal(computed, 3, name);
    }
  }
});
