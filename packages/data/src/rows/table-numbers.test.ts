import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { sequence } from '@lockstep/shared';
import { numberOf, shortNumberOf } from './table-numbers.ts';

describe('numbers in tables', () => {
  test('the fast number parser matches the general one or defers to it', () => {
    const next = sequence(1, 0, 0, 0);
    let read = 0;
    for (let trial = 0; trial < 20_000; trial += 1) {
      const cell = Array.from(
        { length: next() % 18 },
        () => '012345678901234567890.,-e'[next() % 25],
      ).join('');
      for (const mark of ['.', ','] as const) {
        const number = shortNumberOf(cell, mark);
        if (number === undefined) continue;
        assert.equal(number, numberOf(cell, mark), cell);
        read += 1;
      }
    }
    assert.ok(read > 10_000, String(read));
  });
});
