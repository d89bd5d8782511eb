import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { normal } from '../../backend/testing/evaluate.ts';
import { useArithmetic } from '../../load/use-arithmetic.ts';
import { loadWasm } from '../wasm.ts';
import type { Tensor, Tf } from '@lockstep/shared';

function crop(tf: Tf, arithmetic: number, image: Tensor, box: number[], side: number): number[] {
  const before = useArithmetic(tf, arithmetic);
  try {
    return [...tf.image.cropAndResize(image as never, [box], [0], [side, side]).dataSync()];
  } finally {
    useArithmetic(tf, before);
  }
}

describe('cropAndResize on wasm', () => {
  test('crops at the box in new runs, and keeps the numbers of stored runs', async () => {
    const { tf } = await loadWasm();
    tf.tidy(() => {
      const image = tf.reshape(tf.range(0, 9), [1, 3, 3, 1]);
      assert.deepEqual(crop(tf, 10, image, [0, 0.5, 0.5, 1], 2), [1, 2, 4, 5]);
      assert.deepEqual(crop(tf, 9, image, [0, 0.5, 0.5, 1], 2), [0, 1, 3, 4]);
    });
  });

  test('keeps the bits of images that are shifted by nearly whole pixels', async () => {
    const { tf } = await loadWasm();
    for (let index = 0; index < 50; index += 1)
      tf.tidy(() => {
        const image = normal(tf, [1, 28, 28, 1], index);
        const top = (index - 24.5) / 351;
        const left = ((index % 5) - 2 + (index - 25) * 3e-5) / 27;
        const box = [top, left, top + 1, left + 1];
        assert.deepEqual(crop(tf, 10, image, box, 28), crop(tf, 9, image, box, 28));
      });
  });
});
