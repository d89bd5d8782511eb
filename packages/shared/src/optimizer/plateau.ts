/**
 * A learning rate that is lowered where an evaluation has stopped getting better (`reduceOnPlateau`
 * of a recipe's optimizer).
 *
 * Order of operations, each one rounded to float32 (`f`), so that the state fits into a checkpoint:
 *
 *     at the start           plateauFactor = 1
 *     with each evaluation   value = f(metric); the best so far is kept, one that is equal or not finite is no better
 *     after `patience`       plateauFactor = max(f(to), f(plateauFactor * f(factor)))
 *     evaluations            rate = learning rate * factor of the schedule * plateauFactor, in float64
 *     without a better one
 */
import { judgedMetric, judgedValue } from '../recipe/metric-order.ts';
import type { ReduceOnPlateau } from '../recipe/optimizers.ts';

export type Plateau = ReturnType<typeof createPlateau>;

const f = Math.fround;

/** The scalars that `reduceOnPlateau` adds to an optimizer's state, before the first evaluation. */
export const initialPlateau = {
  plateauFactor: 1,
  plateauBest: 0,
  plateauHasBest: 0,
  plateauWorse: 0,
  plateauHasJudged: 0,
};

/**
 * Creates what lowers a learning rate when a metric stops getting better. Keeps its state in
 * `scalars`, those of the optimizer.
 */
export function createPlateau(settings: ReduceOnPlateau, scalars: Record<string, number>) {
  const { patience = 10, factor = 0.1, to = 0 } = settings;
  const judged = judgedMetric(settings.metric)!;
  const state = Object.assign(scalars, initialPlateau);
  const isBetter = (value: number): boolean =>
    Number.isFinite(value) &&
    (state.plateauHasBest === 0 ||
      (judged.order === 'min' ? value < state.plateauBest : value > state.plateauBest));
  return {
    /** The factor by which the learning rate is multiplied: 1 until it is lowered. */
    factor: (): number => state.plateauFactor,
    /**
     * Notes that the weights were updated: the next evaluation is one of another step. To be called
     * after each update.
     */
    changed: (): void => void (state.plateauHasJudged = 0),
    /**
     * Whether one of the evaluations since the last update had the metric that the learning rate
     * follows.
     */
    hasJudged: (): boolean => state.plateauHasJudged === 1,
    /**
     * Returns whether an evaluation lowers the learning rate. Only the first of a step that has the
     * metric counts.
     */
    take(line: Parameters<typeof judgedValue>[1]): boolean {
      const value = judgedValue(judged, line);
      if (value === undefined || state.plateauHasJudged === 1) return false;
      state.plateauHasJudged = 1;
      // In evaluations.jsonl, what is not finite is null.
      const rounded = f(value ?? NaN);
      if (isBetter(rounded)) {
        Object.assign(state, { plateauBest: rounded, plateauHasBest: 1, plateauWorse: 0 });
        return false;
      }
      state.plateauWorse += 1;
      if (state.plateauWorse < patience) return false;
      const before = state.plateauFactor;
      Object.assign(state, {
        plateauWorse: 0,
        plateauFactor: Math.max(f(to), f(before * f(factor))),
      });
      return state.plateauFactor < before;
    },
  };
}
