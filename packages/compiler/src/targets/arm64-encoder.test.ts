/** test/jit/encoders.test.ts compares every instruction with objdump, which few machines have. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createArm64Encoder } from './arm64-encoder.ts';
import { createCode } from './code.ts';

test('an immediate of arm64 holds up to 4095 units, and other numbers are refused', () => {
  const code = createCode();
  const { immediate } = createArm64Encoder(code);
  immediate('addImmediate', 1, 2, 4095);
  immediate('ldrQ', 1, 2, 16 * 4095);
  // add x1, x2, #4095 and ldr q1, [x2, #65520]
  assert.equal(Buffer.from(code.bytes()).toString('hex', 0, 8), '41fc3f9141fcff3d');
  for (const value of [4096, -1])
    assert.throws(() => immediate('addImmediate', 1, 2, value), /cannot hold/);
  for (const value of [16 * 4096, 8])
    assert.throws(() => immediate('ldrQ', 1, 2, value), /cannot hold/);
});
