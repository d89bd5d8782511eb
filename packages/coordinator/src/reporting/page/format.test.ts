import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { formatTick } from './format.ts';

describe('chart number format', () => {
  test('uses enough digits to tell nearby values apart', () => {
    assert.deepEqual([0, 0.0005, 0.0015, 0.1 + 0.2, 12_500, null].map(formatTick), [
      '0',
      '0.0005',
      '0.0015',
      '0.3',
      '12,500',
      '',
    ]);
  });

  test('uses an exponent for a tick that is too long', () => {
    assert.deepEqual([3e9, -1.5e6, 1e-26, 0].map(formatTick), ['3e9', '-1.5e6', '1e-26', '0']);
  });
});
