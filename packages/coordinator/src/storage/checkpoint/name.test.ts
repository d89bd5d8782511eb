import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { comparePositions, newestStepUpTo, parseCheckpointName } from './name.ts';

const oldestFirst = [
  'step-000009',
  'step-000500',
  'step-000500-round-2',
  'step-000500-round-10',
  'step-999999-round-1',
  'step-1000000',
];

describe('comparePositions', () => {
  test('orders checkpoints by step, then by round', () => {
    const positions = oldestFirst.map((name) => parseCheckpointName(name)!);
    for (const [left, one] of positions.entries())
      for (const [right, other] of positions.entries())
        assert.equal(Math.sign(comparePositions(one, other)), Math.sign(left - right));
  });
});

describe('newestStepUpTo', () => {
  test('finds the newest checkpoint of a whole step, up to and including the limit', () => {
    for (const names of [oldestFirst, ['best', ...oldestFirst.toReversed()]])
      assert.deepEqual(
        [8, 499, 500, 999_999, Infinity].map((last) => newestStepUpTo(names, last)),
        [undefined, 9, 500, 500, 1_000_000],
      );
  });
});
