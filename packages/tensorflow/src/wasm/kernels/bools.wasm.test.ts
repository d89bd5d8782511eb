import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Tensor } from '@lockstep/shared';
import type { BackendWasm } from '@tensorflow/tfjs-backend-wasm';
import { counted, labels, logits } from '../../backend/testing/bools.ts';
import { loadWasm } from '../wasm.ts';

describe('mixed dtypes on wasm', () => {
  test('treats booleans as 0 and 1 in arithmetic, without leaks', async () => {
    const { tf } = await loadWasm();
    const backend = tf.backend() as BackendWasm;
    const before = [tf.memory().numTensors, backend.numDataIds()];
    for (const [name, { compute, expected }] of Object.entries(counted))
      tf.tidy(() => {
        const found = compute(tf, tf.tensor2d(logits), tf.tensor1d(labels, 'int32'));
        assert.deepEqual([...found.dataSync()], expected, name);
      });
    assert.deepEqual([tf.memory().numTensors, backend.numDataIds()], before);
  });

  test('promotes int32 to float32 instead of truncating', async () => {
    const { tf } = await loadWasm();
    const counts = tf.tensor1d([0, 1, 3], 'int32');
    const shares = tf.tensor1d([0.5, 1]);
    const close = (found: Tensor, wanted: number[]): void =>
      found
        .dataSync()
        .forEach((value, index) =>
          assert.ok(Math.abs(value - wanted[index]!) < 1e-6, `${value}, not ${wanted[index]}`),
        );
    close(tf.log1p(counts), [0, Math.log(2), Math.log(4)]);
    close(tf.softplus(counts), [Math.log(2), Math.log(1 + Math.E), Math.log(1 + Math.E ** 3)]);
    close(tf.reciprocal(tf.add(counts, tf.onesLike(counts))), [1, 0.5, 0.25]);
    close(tf.clipByValue(counts, 1, 2), [1, 1, 2]);
    close(tf.where(counts.greater(0), counts, tf.tensor1d([0.5, 1, 1])), [0.5, 1, 3]);
    close(tf.concat([shares, counts]), [0.5, 1, 0, 1, 3]);
    close(tf.concat([counts, tf.onesLike(shares)]), [0, 1, 3, 1, 1]);
    assert.throws(
      () => tf.concat([counts, shares]),
      /would truncate 0\.5 to a whole number: cast the first to float32/,
    );
  });
});
