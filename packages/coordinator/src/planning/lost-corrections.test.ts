import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { builtInRecipe } from '@lockstep/models';
import { type BackendName, newestArithmetic } from '@lockstep/shared';
import { describeLostCorrections } from './lost-corrections.ts';

const lostBy = (settings: object, backend: BackendName, recipeFile?: string): string[] =>
  describeLostCorrections({
    run: { arithmetic: newestArithmetic, ...settings },
    recipe: builtInRecipe('conv-gan'),
    recipeFile,
    mayUse: (each) => each === backend,
  });

describe('describeLostCorrections', () => {
  test('is silent about corrections that cannot concern the run', () => {
    assert.deepEqual(lostBy({}, 'cuda', 'mine.mjs'), []);
    assert.deepEqual(lostBy({ arithmetic: 6 }, 'tensorflow'), []);
  });

  test('names each correction that the backend or a recipe file may need', () => {
    assert.match(lostBy({ arithmetic: 7 }, 'cuda').join(), /free memory.*other weights each time/);
    assert.match(lostBy({ arithmetic: 6 }, 'tensorflow', 'mine.mjs').join(), /addLoss/);
  });

  test('names only the price of a single switch that is off', () => {
    assert.deepEqual(lostBy({ arithmeticWithout: 'pinsCudnnEngine' }, 'cuda'), [
      "With --arithmetic-without pinsCudnnEngine, the weights on cuda may depend on the GPU's free memory.",
    ]);
  });
});
