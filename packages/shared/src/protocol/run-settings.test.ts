import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { readRunSettings } from './run-settings.ts';

const given = {
  data: { image: { shape: [2, 2], range: [0, 1] } },
  samples: 4,
  settings: { width: 8 },
};
const recipe = { name: 'gan', hash: 'a'.repeat(64), given };
const run = {
  recipe,
  seed: 1,
  batchSize: 8,
  shardCount: 4,
  execution: 'graph',
};

describe('run settings', () => {
  test('known settings round-trip unchanged', () => {
    assert.deepEqual(readRunSettings(run), { settings: run });
  });

  test('an unknown setting or value is named, at any depth', () => {
    const image = { ...given.data.image, gamma: 2 };
    for (const [change, unknown] of [
      [{ arithmeticWithout: 'other' }, 'arithmeticWithout = "other"'],
      [{ wire: 'int2' }, 'wire = "int2"'],
      [{ seed: undefined }, 'seed = nothing'],
      [{ delay: { rounds: 1 } }, 'delay = {"rounds":1}'],
      [{ recipe: { ...recipe, revision: 2 } }, 'recipe.revision = 2'],
      [{ recipe: { ...recipe, given: { ...given, weights: [1] } } }, 'recipe.given.weights = [1]'],
    ] as const)
      assert.deepEqual(readRunSettings({ ...run, ...change }), { unknown });
    const withGamma = readRunSettings({
      ...run,
      recipe: { ...recipe, given: { ...given, data: { image } } },
    });
    assert.match((withGamma as { unknown: string }).unknown, /^recipe\.given\.data\.image.*gamma/);
  });
});
