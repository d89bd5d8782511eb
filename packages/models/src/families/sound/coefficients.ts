/**
 * Spectrograms as a network gets them: the cosine transform of each four frames, with its fine
 * coefficients amplified. In the levels themselves, loudness varies a hundred times as much as a
 * formant or a harmonic, and a network would learn little else.
 */
import type { Tensor, Tf } from '@lockstep/shared';

const framesPerPosition = 4;
/**
 * Coefficients are amplified by the root of their order, up to this order. Finer ones are mostly
 * noise.
 */
const mostAmplified = 24;

/** [positions, channels], for spectrograms of [bands, frames, 1]. */
export function coefficientShape([bands, frames]: readonly number[]): readonly [number, number] {
  return [frames! / framesPerPosition, bands! * framesPerPosition];
}

/** The orthonormal DCT-II as [places, orders], and the gain of each order. */
function cosines(tf: Tf, length: number): { basis: Tensor; gains: Tensor } {
  const orders = tf.range(0, length);
  const angles = tf.mul(tf.reshape(tf.add(orders, 0.5), [-1, 1]), tf.mul(orders, Math.PI / length));
  const norms = tf.sqrt(tf.div(tf.minimum(tf.add(orders, 1), 2), length));
  return {
    basis: tf.mul(tf.cos(angles), norms),
    gains: tf.sqrt(tf.div(tf.minimum(tf.add(orders, 1), mostAmplified), 2)),
  };
}

/** Multiplies the last axis by the amplified transform, or by its inverse. */
function transform(tf: Tf, values: Tensor, isInverse: boolean): Tensor {
  const length = values.shape.at(-1)!;
  const { basis, gains } = cosines(tf, length);
  const matrix = isInverse ? tf.div(basis, gains) : tf.mul(basis, gains);
  return tf.reshape(tf.matMul(tf.reshape(values, [-1, length]), matrix, false, isInverse), [
    -1,
    ...values.shape.slice(1),
  ]);
}

/** From [n, bands, frames, 1] to [n, positions, channels]. */
export function coefficientsOf(tf: Tf, levels: Tensor): Tensor {
  const bands = levels.shape[1]!;
  const [positions, channels] = coefficientShape(levels.shape.slice(1));
  const overTime = transform(
    tf,
    tf.reshape(levels, [-1, bands, positions, framesPerPosition]),
    false,
  );
  return tf.reshape(transform(tf, tf.transpose(overTime, [0, 2, 3, 1]), false), [
    -1,
    positions,
    channels,
  ]);
}

/** The inverse of `coefficientsOf`. `shape`: of one spectrogram. */
export function levelsOf(tf: Tf, coefficients: Tensor, shape: readonly number[]): Tensor {
  const overBands = transform(
    tf,
    tf.reshape(coefficients, [-1, coefficients.shape[1]!, framesPerPosition, shape[0]!]),
    true,
  );
  return tf.reshape(transform(tf, tf.transpose(overBands, [0, 3, 1, 2]), true), [-1, ...shape]);
}
