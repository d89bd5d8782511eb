import assert from 'node:assert/strict';
import { test } from 'node:test';
import { threadsBeside } from './free-cores.ts';

test('long flats get the cores that other processes leave free: at least one, at most sixteen', () => {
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
