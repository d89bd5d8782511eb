import assert from 'node:assert/strict';
import test from 'node:test';
import type { Recipe } from '@lockstep/shared';
import { drawInputs } from './input-rows.ts';

test("a random input's rows are independent of other inputs and of sharding", () => {
  const recipe = {
    inputs: {
      a: { shape: [2], distribution: 'uniform' },
      b: { shape: [3], distribution: 'normal' },
    },
  } as unknown as Recipe;
  const draw = { seed: 1, stream: 50, round: 2, start: 0, count: 6 };
  const both = drawInputs(recipe, ['b', 'real', 'a'], draw);
  assert.deepEqual(Object.keys(both), ['a', 'b']);
  assert.deepEqual(drawInputs(recipe, ['b'], draw), { b: both['b'] });
  assert.deepEqual(drawInputs(recipe, ['b'], { ...draw, start: 4, count: 2 }), {
    b: both['b']!.slice(12),
  });
  assert.notDeepEqual(drawInputs(recipe, ['a'], { ...draw, round: 3 })['a'], both['a']);
});
