/**
 * An optimizer that also keeps the exponential moving average of the weights (Polyak & Juditsky
 * 1992; for the images of GANs: Yazıcı et al., "The unusual effectiveness of averaging in GAN
 * training", ICLR 2019).
 *
 * Order of operations after every update, each one rounded to float32 (`f`):
 *
 *     c = f(1 - decay), or with `warmup` after s completed steps f(max(1 - decay, 9 / (10 + s)))
 *     at the start           average = the initial weights
 *     for each element       average = f(average + f(c * f(w - average)))
 *
 * State: that of the optimizer, and the slot `average`.
 */
import { moveAverage } from '../numbers/kernels/resident.ts';
import type { AverageSpec } from '../recipe/optimizers.ts';
import { type Optimizer, refuseState } from './optimizer.ts';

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
      const { task, part, complete } = optimizer.begin(weights, gradient, options);
      return {
        task: { ...task, flats: [...task.flats, average], averageShare: share },
        part(start, end) {
          part(start, end);
          moveAverage(average.subarray(start, end), weights.subarray(start, end), share);
        },
        complete,
      };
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
