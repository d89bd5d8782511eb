import assert from 'node:assert/strict';
import { test } from 'node:test';
import { formatTick } from './format.ts';

test('numbers beside a curve differ where the curve does', () => {
  assert.deepEqual([0, 0.0005, 0.0015, 0.1 + 0.2, 12_500, null].map(formatTick), [
    '0',
    '0.0005',
    '0.0015',
    '0.3',
    '12,500',
    '',
  ]);
});

test('a tick that is too long for its axis has an exponent', () => {
  assert.deepEqual([3e9, -1.5e6, 1e-26, 0].map(formatTick), ['3e9', '-1.5e6', '1e-26', '0']);
});
