/**
 * One evaluation of a phase, or of `generate`. It provides what layers may not have of their own,
 * such as randomness.
 */
import type { InputSpec, Tensor } from '@lockstep/shared';

export interface ForwardPass {
  /**
   * Whether layers compute as in training: true in a phase. Elsewhere they do what Keras calls
   * inference: dropout returns its input.
   */
  readonly training: boolean;
  /**
   * Only in a proof, which follows the samples through the layers and whose values mean nothing:
   * whether a tensor is computed from samples.
   */
  isOfSamples?(tensor: Tensor): boolean;
  /**
   * Draws standard normal numbers, or uniform ones in [0, 1), for the next layer that needs any.
   * Constant to gradients.
   */
  noise(distribution: InputSpec['distribution'], shape: readonly number[]): Tensor;
  /**
   * Reports a batch statistic: a new value for a state of the network (`Network.state`). Several
   * values for one state are averaged, unless `fold` combines each with the result so far.
   */
  moment(state: object, value: Tensor, fold?: (earlier: Tensor, next: Tensor) => Tensor): void;
}

export const inferencePass: ForwardPass = { training: false, noise: noNoise, moment: () => {} };
/**
 * Pass through networks in training mode, for a phase without noise, whose batch statistics are not
 * used.
 */
export const plainPass: ForwardPass = { training: true, noise: noNoise, moment: () => {} };

function noNoise(): never {
  throw new Error('a layer draws random noise in a forward pass that has no source of noise');
}
