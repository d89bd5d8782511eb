import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Manifest, Recipe } from '@lockstep/shared';
import { isWorthGpu } from './own-sampling.ts';

test('isWorthGpu leaves a grid of digits to the process, and very many to a GPU', () => {
  const recipe = { data: { image: { shape: [28, 28, 1], dtype: 'float32' } } } as unknown as Recipe;
  const parameters = [{ shape: [100, 6272] }, { shape: [4, 4, 128, 128] }];
  const isWorth = (count: number): boolean =>
    isWorthGpu(recipe, [{ parameters } as unknown as Manifest], { count });
  assert.deepEqual([isWorth(64), isWorth(50_000)], [false, true]);
});
