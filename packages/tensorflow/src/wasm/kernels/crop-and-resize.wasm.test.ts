import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { normal } from '../../backend/testing/evaluate.ts';
import { loadWasm } from '../wasm.ts';
import type { Tensor, Tf } from '@lockstep/shared';

const crop = (tf: Tf, image: Tensor, box: number[], side: number): number[] => [
  ...tf.image.cropAndResize(image as never, [box], [0], [side, side]).dataSync(),
];

describe('cropAndResize on wasm', () => {
  test('crops at a box that is as wide as the crop', async () => {
    const { tf } = await loadWasm();
    tf.tidy(() => {
      const image = tf.reshape(tf.range(0, 9), [1, 3, 3, 1]);
      assert.deepEqual(crop(tf, image, [0, 0.5, 0.5, 1], 2), [1, 2, 4, 5]);
    });
  });

  test('shifts an image by nearly whole pixels as the backend cpu does', async () => {
    const shift = (tf: Tf): number[][] =>
      Array.from({ length: 50 }, (_, index) =>
        tf.tidy(() => {
          const top = (index - 24.5) / 351;
          const left = ((index % 5) - 2 + (index - 25) * 3e-5) / 27;
          // Rounding decides whether a pixel at the edge lies outside, so the edge is black.
          const image = tf.pad(normal(tf, [1, 26, 26, 1], index), [
            [0, 0],
            [1, 1],
            [1, 1],
            [0, 0],
          ]);
          return crop(tf, image, [top, left, top + 1, left + 1], 28);
        }),
      );
    const { tf } = await loadWasm();
    const found = shift(tf).flat();
    await tf.setBackend('cpu');
    const wanted = shift(tf).flat();
    await tf.setBackend('wasm');
    assert.equal(
      found.findIndex((value, at) => !(Math.abs(value - wanted[at]!) < 1e-4)),
      -1,
    );
  });
});
