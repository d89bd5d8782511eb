/** The recipe `video` around its networks: these are replaced by ones whose answers are known. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Apply, Tensor } from '@lockstep/shared';
import { modelOf } from '../../packages/models/src/families/video/model.ts';
import type { Sizes } from '../../packages/models/src/families/video/networks.ts';
import { edited } from '../../packages/models/src/families/video/sampling.ts';
import { moved, subjectOffsets } from '../../packages/models/src/families/video/subject.ts';
import { wasm } from '../support/numerics.ts';

const frame = { rows: 7, columns: 9, channels: 1 };
const sizes: Sizes = {
  ...frame,
  frames: 3,
  classes: 1,
  code: 2,
  width: 4,
  follows: true,
  drawingSteps: 4,
  temperature: 1,
};

/** Frames of a light grey, each with one pixel of this level. */
const dots = (level: number, ...positions: (readonly [y: number, x: number])[]): number[] =>
  positions.flatMap(([y, x]) =>
    Array.from({ length: 63 }, (_, at) => (at === 9 * y + x ? level : 0.75)),
  );

function assertClose(actual: Tensor, expected: readonly number[], within = 1e-5): void {
  assert.equal(actual.size, expected.length);
  actual
    .dataSync()
    .forEach((value, at) =>
      assert.ok(Math.abs(value - expected[at]!) < within, `${value} at ${at}, not ${expected[at]}`),
    );
}

describe('video recipe', () => {
  test('locates a subject and shifts it by whole and half pixels, with wraparound', async () => {
    const { tf } = await wasm();
    tf.tidy(() => {
      const clips = tf.tensor(dots(0, [1, 7], [3, 4], [5, 2]), [1, 3, 63, 1]);
      const offsets = subjectOffsets(tf, clips, sizes);
      assertClose(offsets, [-2, 3, 0, 0, 2, -2]);
      assertClose(moved(tf, clips, tf.neg(offsets), sizes), dots(0, [3, 4], [3, 4], [3, 4]));
      const half = dots(0.375, [3, 4]).with(9 * 3 + 5, 0.375);
      assertClose(moved(tf, clips, tf.tensor([-2, 3, 0, 0.5, 0, 0], [1, 3, 2]), sizes), [
        ...dots(0, [6, 1]),
        ...half,
        ...dots(0, [5, 2]),
      ]);
      assertClose(subjectOffsets(tf, tf.zerosLike(clips), sizes), [0, 0, 0, 0, 0, 0]);
    });
  });

  test('a continuation keeps the given frames, follows the flow and preserves detail', async () => {
    const { tf } = await wasm();
    tf.tidy(() => {
      const network = (apply: (...inputs: Tensor[]) => Tensor): Apply => apply as unknown as Apply;
      const networks = {
        encoder: network((levels) => tf.ones([levels.shape[0], 2])),
        decoder: network((codes) =>
          tf.tile(tf.tensor(dots(0.25, [3, 4]), [1, 63]), [codes.shape[0], 1]),
        ),
        flow: network(() => assert.fail('the velocity is replaced')),
      };
      // Two pixels down and three to the right, in sixteenths of the longer side.
      const goal = tf.tensor([1, 1, (2 * 16) / 9, (3 * 16) / 9]);
      const velocity = (mixture: Tensor, time: Tensor): Tensor =>
        tf.div(tf.sub(goal, mixture), tf.sub(1 + 1e-6, tf.expandDims(time, 2)));
      const model = { ...modelOf(tf, networks, sizes), velocity };
      const image = tf.tensor(dots(0, [1, 1], [3, 4], [3, 4]), [1, 21, 9, 1]);
      const mask = tf.concat([tf.zeros([1, 14, 9, 1]), tf.ones([1, 7, 9, 1])], 1);
      const sample = (strength: number): Tensor =>
        edited(tf, model, tf.ones([1, 3, 4]), tf.zeros([1], 'int32'), { image, mask, strength });
      assertClose(sample(1), dots(0, [1, 1], [3, 4], [5, 7]), 1e-4);
      assertClose(sample(0), dots(0, [1, 1], [3, 4], [3, 4]), 1e-4);
    });
  });
});
