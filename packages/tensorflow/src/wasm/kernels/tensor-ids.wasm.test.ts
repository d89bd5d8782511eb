import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { loadWasm } from '../wasm.ts';
import { idLimit, type NumberingBackend } from './tensor-ids.ts';

describe('recycleTensorIds', () => {
  for (const limit of [idLimit, 2 ** 32])
    test(`keeps existing tensors valid when the ID counter passes ${limit}`, async () => {
      const { tf } = await loadWasm();
      const backend = tf.findBackend('wasm') as unknown as NumberingBackend;
      const kept = Array.from({ length: 20 }, (_, index) => tf.tensor([index, 1, 2, 3], [2, 2]));
      const compute = (): unknown =>
        tf.tidy(() => tf.concat(kept.map((each) => tf.sin(tf.matMul(each, each)))).arraySync());
      const wanted = compute();
      backend.dataIdNextNumber = limit - 10;
      for (let repeat = 0; repeat < 5; repeat += 1) assert.deepEqual(compute(), wanted);
      assert.ok(backend.dataIdNextNumber < limit - 10);
      tf.dispose(kept);
    });
});
