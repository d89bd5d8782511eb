import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { median, spreadOf, withRange } from './statistics.ts';

describe('benchmark statistics', () => {
  test('computes the median of even and odd sample counts', () => {
    assert.equal(median([9, 1, 5]), 5);
    assert.equal(median([9, 1, 5, 6]), 5.5);
    assert.throws(() => median([]), /nothing was measured/);
  });

  test('a spread keeps its samples in their order and prints its range', () => {
    const spread = spreadOf([6700, 6420, 6614]);
    assert.deepEqual(spread.samples, [6700, 6420, 6614]);
    assert.equal(withRange(spread), '6,614 (6,420-6,700)');
    assert.equal(withRange(spreadOf([1.25]), 1), '1.3');
  });
});
