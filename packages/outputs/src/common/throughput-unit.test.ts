import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { builtInRecipe } from '@lockstep/models';
import type { Recipe } from '@lockstep/shared';
import { throughputUnit } from './throughput-unit.ts';

describe('throughput unit', () => {
  test('counts images, predicted tokens or samples, depending on the recipe', () => {
    assert.deepEqual(throughputUnit(builtInRecipe('gan')), { unit: 'images', perSample: 1 });
    assert.deepEqual(throughputUnit(builtInRecipe('classifier')), { unit: 'images', perSample: 1 });
    assert.deepEqual(throughputUnit(builtInRecipe('gpt')), { unit: 'tokens', perSample: 64 });
    const waves: Pick<Recipe, 'data'> = { data: { wave: { shape: [25, 1], dtype: 'float32' } } };
    assert.deepEqual(throughputUnit(waves), { unit: 'samples', perSample: 1 });
  });
});
