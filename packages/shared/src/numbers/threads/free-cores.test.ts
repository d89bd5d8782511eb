import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { threadsBeside } from './free-cores.ts';

describe('free cores', () => {
  test('uses the cores that other processes leave free, from 1 to 16', () => {
    assert.deepEqual(
      [
        [2, 2],
        [0, 2],
        [8, 12],
        [8, 64],
        [64, 8],
      ].map(([workers, cores]) => threadsBeside(workers!, cores)),
      [1, 2, 4, 16, 1],
    );
  });
});
