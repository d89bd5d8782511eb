/**
 * The exponential moving average of the weights that an optimizer may keep (Polyak & Juditsky
 * 1992; for the images of GANs: Yazıcı et al., "The unusual effectiveness of averaging in GAN
 * training", ICLR 2019).
 *
 * The average starts as the initial weights. In the pass of every update (`kernels/updates.ts`), it
 * moves towards them by the share 1 - decay, or with `warmup` after s completed steps by
 * max(1 - decay, 9 / (10 + s)).
 *
 * State: the slot `average`, after those of the update rule.
 */
import type { AverageSpec } from '../recipe/optimizers.ts';

/** The share by which the average moves towards the weights, after so many completed steps. */
export function averageShareAt({ decay, warmup }: AverageSpec, step: number): number {
  return Math.fround(Math.max(1 - decay, warmup === true ? 9 / (10 + step) : 0));
}
