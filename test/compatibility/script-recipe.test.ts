/** `fit` of 84d03c83 wrote the recipe in `test/fixtures/stored-runs/script-recipe`, for a model with a layer and a loss of its own. */
import assert from 'node:assert/strict';
import { cp } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { root, temporaryDirectory } from '../support/harness.ts';
import { trainHere } from '../support/here.ts';

test("the recipe that 84d03c83's fit wrote for a script trains to that release's weights", async (t) => {
  const fixture = join(root, 'test/fixtures/stored-runs/script-recipe');
  const recipe = join(await temporaryDirectory(t), 'recipe.cjs');
  await cp(join(fixture, 'recipe.cjs.txt'), recipe);
  const inputs = ['--recipe', recipe, '--data', join(fixture, 'data.mjs'), '--backend', 'jit'];
  const flags = ['--steps', '3', '--batch-size', '8', '--shards', '4', '--arithmetic', '12'];
  const run = await trainHere(t, { args: [...inputs, ...flags] });
  assert.match(run.output(), /Weights \(SHA-256\): model 7c922fc5/);
});
