import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { groupBySize, powersOfTen, typicalSize } from './axes.ts';

const groups = (sizes: Record<string, number>): string[] =>
  groupBySize(new Map(Object.entries(sizes))).map((names) => names.join(''));

describe('chart axes', () => {
  test('group curves of similar magnitude on at most four axes', () => {
    assert.deepEqual(groups({ a: 1.3, b: 60, c: 0.7, d: 30 }), ['ac', 'bd']);
    assert.deepEqual(groups({ a: 1e5, b: 1e4, c: 1e3, d: 100, e: 10, f: 1 }), [
      'a',
      'b',
      'c',
      'def',
    ]);
    assert.deepEqual(
      [groups({ a: 0, b: 50, c: 1 }), groups({ a: 0, b: 0 }), groups({})],
      [['ac', 'b'], ['ab'], []],
    );
  });

  test("a curve's magnitude follows most of its values, not outliers", () => {
    assert.deepEqual([typicalSize([900, -2, null, 1, 2, 3]), typicalSize([null])], [2, 0]);
  });

  test('a logarithmic axis has few ticks, even for extreme gradient norms', () => {
    assert.deepEqual(powersOfTen(0.1, 100), [0.1, 1, 10, 100]);
    assert.deepEqual(powersOfTen(1e-34, 1e11), [1e-34, 1e-26, 1e-18, 1e-10, 1e-2, 1e6]);
    assert.deepEqual(powersOfTen(2, 3), []);
  });
});
