import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { encodeWav } from './wav.ts';

describe('WAV writer', () => {
  test("matches Python's wave module, clips loud samples and silences NaN", () => {
    const written = encodeWav(Float32Array.of(0, 0.25, -1, 7, -7, NaN), 8000);
    assert.equal(
      Buffer.from(written).toString('hex'),
      '524946463000000057415645666d74201000000001000100401f0000803e000002001000646174610c000000000000200180ff7f01800000',
    );
  });
});
