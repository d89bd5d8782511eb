/**
 * Noise on weights, for comparing two ways to compute a phase. A layer that starts at zero would
 * otherwise hide all differences in the gradients before it.
 */
import { inputRows, streams, type Tensor, type Tf } from '@lockstep/shared';

/** The range of the noise. */
export const leastSpread = 2 ** -8;

/** Adds noise, which depends on `index` alone. It is positive, as variances must stay. */
export function withNoise(tf: Tf, tensor: Tensor, index: number): Tensor {
  const spec = { shape: [tensor.size], distribution: 'uniform' } as const;
  const noise = inputRows(spec, 0, streams.fingerprint, index, 0, 1);
  return tf.tidy(() => tf.add(tensor, tf.mul(tf.tensor(noise, tensor.shape), leastSpread)));
}
