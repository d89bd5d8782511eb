import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { builtInRecipe } from '@lockstep/models';
import type { Recipe } from '@lockstep/shared';
import { furtherModels, recipeOf, tutorialModels } from '../../bench/tutorial-models.ts';
import { findCostlyShards } from '../../packages/coordinator/src/planning/advice/costly-shards.ts';
import { loadWasm } from '../../packages/tensorflow/src/wasm/wasm.ts';
import { buildNetworks, manifestsOf } from '../../packages/worker/src/networks/networks.ts';

const { tf } = await loadWasm();

/** The shards that are advised for one, two and four workers. */
async function advisedShards(recipe: Recipe, steps = 10_000): Promise<unknown[]> {
  const manifests = Object.values(manifestsOf(await buildNetworks(tf, recipe)));
  const run = { batchSize: recipe.batchSize, shardCount: 4 };
  return [1, 2, 4].flatMap(
    (workers) => findCostlyShards(manifests, run, workers, steps)?.remedies[0]!.add.shards ?? [],
  );
}

describe('findCostlyShards', () => {
  test('advises one shard for each worker for dense and small recurrent networks', async () => {
    assert.deepEqual(await advisedShards(recipeOf(tutorialModels['mlp']!)), [1]);
    assert.deepEqual(await advisedShards(recipeOf(tutorialModels['weather-gru']!)), [1, 2]);
    assert.deepEqual(await advisedShards(recipeOf(furtherModels['two-way-lstm']!)), [1, 2]);
  });

  test('says nothing of the default GAN, large products or short runs', async () => {
    assert.deepEqual(await advisedShards(builtInRecipe('conv-gan')), []);
    assert.deepEqual(await advisedShards(recipeOf(tutorialModels['char-lstm']!)), []);
    assert.deepEqual(await advisedShards(recipeOf(tutorialModels['weather-gru']!), 20), []);
  });
});
