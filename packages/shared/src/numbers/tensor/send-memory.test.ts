import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { createSendMemory } from './send-memory.ts';

describe('send buffers', () => {
  test('are distinct within one delivery and reused by the next', () => {
    const { take } = createSendMemory();
    const copyNow = (value: number, delivery: string): Float32Array =>
      take(5, delivery).fill(value);
    const first = [copyNow(1, 'a'), copyNow(2, 'a')];
    assert.deepEqual(
      first.map((flat) => flat[4]),
      [1, 2],
    );
    const next = [copyNow(3, 'b'), copyNow(4, 'b'), copyNow(5, 'b')];
    assert.deepEqual(
      next.map((flat) => flat[4]),
      [3, 4, 5],
    );
    const buffers = new Set([...first, ...next].map(({ buffer }) => buffer));
    assert.equal(buffers.size, 3);
  });
});
