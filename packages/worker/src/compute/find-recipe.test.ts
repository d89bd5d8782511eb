import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findRecipe } from './find-recipe.ts';

test('a changed copy of a built-in recipe keeps its name, so a worker without it is told of --recipe', async () => {
  await assert.rejects(
    findRecipe({ name: 'gan', hash: '0'.repeat(64) }, undefined),
    /not the run's 'gan' .* a copy of it with --recipe/,
  );
});
