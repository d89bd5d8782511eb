/**
 * Finds a subject on a plain ground, and moves it. Dense layers would have to learn its shape anew
 * for each position.
 */
import type { Tensor, Tf } from '@lockstep/shared';
import type { Sizes } from './networks.ts';

/** How much a pixel may differ from the mean of the frame's border, of 1, and still be ground. */
const groundWithin = 0.1;

/**
 * How far the centre of mass of what is not ground lies below and right of the middle: [n, frames,
 * 2], in whole pixels.
 */
export function subjectOffsets(tf: Tf, clips: Tensor, { frames, rows, columns }: Sizes): Tensor {
  const positions = Array.from(
    { length: rows * columns },
    (_, at) => [Math.floor(at / columns), at % columns] as const,
  );
  const border = positions.map(([y, x]) => Number(y % (rows - 1) === 0 || x % (columns - 1) === 0));
  const shares = tf.div(tf.tensor(border, [rows * columns, 1]), border.filter(Boolean).length);
  const ground = tf.sum(tf.mul(clips, shares), 2, true);
  const mass = tf.reshape(
    tf.relu(tf.sub(tf.mean(tf.abs(tf.sub(clips, ground)), 3), groundWithin)),
    [-1, rows * columns],
  );
  const fromMiddle = tf.tensor(
    positions.map(([y, x]) => [y - (rows - 1) / 2, x - (columns - 1) / 2]),
  );
  const offsets = tf.div(tf.matMul(mass, fromMiddle), tf.add(tf.sum(mass, 1, true), 1e-3));
  return tf.reshape(tf.floor(tf.add(offsets, 0.5)), [-1, frames, 2]);
}

/**
 * Moves each frame down and right by its `offsets`, which need not be whole. What leaves at one
 * edge enters at the other, so nothing is lost.
 */
export function moved(
  tf: Tf,
  clips: Tensor,
  offsets: Tensor,
  { rows, columns, channels }: Sizes,
): Tensor {
  const [down, right] = tf.split(tf.reshape(offsets, [-1, 1, 2]), 2, 2) as [Tensor, Tensor];
  /**
   * Moves [n, length, other, channels] along its first axis, and returns it with the two axes
   * exchanged.
   */
  const along = (images: Tensor, offset: Tensor, length: number, other: number): Tensor => {
    const positions = tf.range(0, length);
    const distance = tf.abs(tf.sub(tf.sub(tf.expandDims(positions, 1), positions), offset));
    const weights = tf.relu(tf.sub(1, tf.minimum(distance, tf.abs(tf.sub(length, distance)))));
    const product = tf.matMul(weights, tf.reshape(images, [-1, length, other * channels]));
    return tf.transpose(tf.reshape(product, [-1, length, other, channels]), [0, 2, 1, 3]);
  };
  return tf.reshape(along(along(clips, down, rows, columns), right, columns, rows), clips.shape);
}
