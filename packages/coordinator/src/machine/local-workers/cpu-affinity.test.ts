import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { shareOut } from './cpu-affinity.ts';

describe('CPU affinity of spawned workers', () => {
  test('pins workers only if they divide evenly among the cores', () => {
    assert.deepEqual(shareOut(2, [0, 1]), [0, 1]);
    assert.deepEqual(shareOut(4, [2, 5]), [2, 5, 2, 5]);
    for (const workers of [1, 3, 5]) assert.deepEqual(shareOut(workers, [0, 1]), []);
    assert.deepEqual(shareOut(2, []), []);
  });
});
