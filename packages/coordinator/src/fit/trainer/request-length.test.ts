import assert from 'node:assert/strict';
import { test } from 'node:test';
import { RequestLength } from './request-length.ts';

function settled(stepMs: number, returnMs: number): number {
  const length = new RequestLength();
  for (let request = 0; request < 6; request += 1)
    length.note(length.steps, length.steps * stepMs, returnMs);
  return length.steps;
}

test('fit sizes its step requests to about two seconds, longer for large models', () => {
  assert.equal(settled(2, 1), 1000);
  assert.equal(settled(30_000, 1), 1);
  assert.equal(settled(100, 1000), 500);
});
