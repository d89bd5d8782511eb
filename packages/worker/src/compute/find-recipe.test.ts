import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findRecipe } from './find-recipe.ts';

test('a worker that lacks an edited copy of a built-in recipe is pointed to --recipe', async () => {
  await assert.rejects(
    findRecipe({ name: 'gan', hash: '0'.repeat(64) }, undefined),
    /differs from the run's 'gan' .* a copy of it with --recipe/,
  );
});
