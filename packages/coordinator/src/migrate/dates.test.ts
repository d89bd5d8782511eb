import assert from 'node:assert/strict';
import { test } from 'node:test';
import { withUnvariedDates } from './dates.ts';
import { fieldsOf } from './settings.ts';

test('withUnvariedDates finds only the parts that provably never varied', () => {
  const unvariedOf = (mean: number[], deviation: number[], recipe = 'numbers'): unknown => {
    const given = { target: {}, data: { day: { mean, deviation } } };
    const about = withUnvariedDates({ lockstepVersion: '0.19.0', given }, { recipe });
    assert.deepEqual(withUnvariedDates(about, { recipe }), about);
    return fieldsOf(fieldsOf(fieldsOf(about['given'])['data'])['day'])['unvaried'];
  };
  assert.deepEqual(unvariedOf([18e3, 6, 1, 3, 0], [500, 3, 1, 2, 1]), {
    elements: [2, 4],
    hour: 0,
  });
  assert.deepEqual(unvariedOf([0.5, 1, 1, 3, 12], [0.25, 1, 1, 1, 6]), {
    elements: [1, 2, 3],
    day: 0,
  });
  // As many Mondays as Wednesdays.
  assert.equal(unvariedOf([18e3, 6, 15, 1, 12], [500, 3, 9, 1, 6]), undefined);
  assert.equal(unvariedOf([18e3, 6, 1, 3, 0], [500, 3, 1, 2, 1], 'own.mjs'), undefined);
});
