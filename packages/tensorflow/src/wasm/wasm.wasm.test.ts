import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { loadWasm } from './wasm.ts';

describe('loadWasm', () => {
  it("enables SIMD and leaves the process's error handlers unchanged", async () => {
    const events = ['uncaughtException', 'unhandledRejection'] as const;
    const before = events.map((event) => process.rawListeners(event));
    const { tf, device } = await loadWasm();
    assert.deepEqual([tf.getBackend(), device], ['wasm', 'wasm (SIMD)']);
    assert.deepEqual(
      events.map((event) => process.rawListeners(event)),
      before,
    );
  });

  it('patches kernels only once when loaded twice', async () => {
    const first = (await loadWasm()).tf.getKernel('BatchMatMul', 'wasm');
    assert.equal((await loadWasm()).tf.getKernel('BatchMatMul', 'wasm'), first);
  });
});
