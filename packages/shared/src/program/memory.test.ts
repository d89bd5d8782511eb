import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { LockstepError } from './errors.ts';
import { memoryError } from './memory.ts';

describe('memory errors', () => {
  test('distinguishes out-of-memory errors from other errors', () => {
    assert.throws(
      () => new ArrayBuffer(Number.MAX_SAFE_INTEGER),
      (error: unknown) => memoryError(error)?.code === 'compute-failed',
    );
    for (const message of [
      'WebAssembly.Memory(): could not allocate memory',
      'Aborted(RangeError: WebAssembly.instantiate(): Out of memory: Cannot allocate Wasm memory for new instance). Build with -sASSERTIONS',
    ])
      assert.match(
        memoryError(new RangeError(message))!.message,
        process.platform === 'win32'
          ? /Out of memory: an allocation failed/
          : /Out of memory: an allocation failed .*ulimit -v/,
      );
    for (const other of [
      new RangeError('Invalid array length'),
      new LockstepError('usage', 'Out of memory.'),
      'allocation failed',
      undefined,
    ])
      assert.equal(memoryError(other), undefined);
  });
});
