import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { loadRecipe } from '@lockstep/models/core';
import { mnistArguments } from '@lockstep/shared';
import { findRecipe } from './find-recipe.ts';

test('a worker that lacks an edited copy of a built-in recipe is pointed to --recipe', async () => {
  await assert.rejects(
    findRecipe({ name: 'gan', hash: '0'.repeat(64) }, undefined),
    /differs from the run's 'gan' .* a copy of it with --recipe/,
  );
});

test("a worker gives a recipe function the coordinator's data and settings", async () => {
  const file = join(import.meta.dirname, '../../../../test/fixtures/any-images.mjs');
  const usual = mnistArguments({ width: 3 });
  const image = { shape: [2, 5, 3], range: [0, 1] } as const;
  const given = { ...usual, data: { ...usual.data, image }, real: image };
  const { hash } = await loadRecipe(file, () => given);
  const { data } = await findRecipe({ name: 'any-images', hash, given }, file);
  assert.deepEqual(data!['image']!.shape, image.shape);
});
