/**
 * An optimizer that also keeps the exponential moving average of the weights (Polyak & Juditsky
 * 1992; for the images of GANs: Yazıcı et al., "The unusual effectiveness of averaging in GAN
 * training", ICLR 2019).
 *
 * The average starts as the initial weights. In the pass of every update (`kernels/updates.ts`), it
 * moves towards them by the share 1 - decay, or with `warmup` after s completed steps by
 * max(1 - decay, 9 / (10 + s)).
 *
 * State: that of the optimizer, and the slot `average`.
 */
import type { AverageSpec } from '../recipe/optimizers.ts';
import { type Optimizer, refuseState, updateBy } from './optimizer.ts';

/**
 * Makes an optimizer keep a moving average of the weights too. `average`: a copy of the weights,
 * which it starts from.
 */
export function averaging(
  optimizer: Optimizer,
  { decay, warmup }: AverageSpec,
  average: Float32Array,
): Optimizer {
  return {
    ...optimizer,
    average,
    begin(weights, gradient, options) {
      const share = Math.fround(
        Math.max(1 - decay, warmup === true ? 9 / (10 + (options?.step ?? 0)) : 0),
      );
      const { task, complete } = optimizer.begin(weights, gradient, options);
      return updateBy({ ...task, flats: [...task.flats, average], averageShare: share }, complete);
    },
    state() {
      const { slots, scalars } = optimizer.state();
      return { slots: { ...slots, average }, scalars };
    },
    restore({ slots, scalars }) {
      const { average: saved, ...others } = slots;
      if (saved === undefined)
        return refuseState(optimizer.kind, 'it has no moving average (EMA) of the weights');
      if (saved.length !== average.length)
        return refuseState(
          optimizer.kind,
          `slot "average" has ${saved.length} elements, expected ${average.length}`,
        );
      optimizer.restore({ slots: others, scalars });
      average.set(saved);
    },
  };
}
