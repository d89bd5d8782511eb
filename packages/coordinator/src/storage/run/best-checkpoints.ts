/**
 * Chooses the best of the checkpoints that exist, for all that keeps, exports or names one. Pure.
 */
import { newestStepUpTo, stepName } from '../checkpoint/name.ts';
import { type BestEvaluation, findBestEvaluations } from './best-evaluations.ts';
import type { Best } from './best.ts';
import { type CollapseWatch, findLastingCollapse, lowestFid } from './collapse.ts';

export interface Judges {
  /** Present with `--keep-best`. */
  readonly best?: Pick<Best, 'metric' | 'evaluations'> | undefined;
  readonly watch?: CollapseWatch | undefined;
}

export interface BestCheckpoint {
  readonly step: number;
  readonly chosenBy: 'keep-best' | 'fid' | 'loss';
  /** Absent if it was chosen by the loss. */
  readonly evaluation?: BestEvaluation;
  /** False if the run had collapsed by this step, and has not recovered. */
  readonly isSound: boolean;
}

/**
 * Returns the checkpoints among `names` that a run keeps however old they are, the best first: by
 * the metric of `--keep-best`, by fid, and the last before the loss rose. Sound ones precede others.
 */
export function findBestCheckpoints(
  { best, watch }: Judges,
  names: readonly string[],
): BestCheckpoint[] {
  const existing = new Set(names);
  const choose = (
    chosenBy: BestCheckpoint['chosenBy'],
    judge: Judges['best'],
  ): Omit<BestCheckpoint, 'isSound'>[] => {
    if (judge === undefined) return [];
    const saved = judge.evaluations.filter(({ step }) => existing.has(stepName(step)));
    return findBestEvaluations(judge.metric, saved).map((evaluation) => ({
      step: evaluation.step,
      chosenBy,
      evaluation,
    }));
  };
  const calmStep = newestStepUpTo(names, watch?.calmStep() ?? -1);
  const collapsedStep = findLastingCollapse(watch)?.sinceStep ?? Infinity;
  return [
    ...choose('keep-best', best),
    ...choose('fid', watch && { metric: lowestFid, evaluations: watch.evaluations }),
    ...(calmStep === undefined ? [] : [{ step: calmStep, chosenBy: 'loss' as const }]),
  ]
    .map((each) => ({ ...each, isSound: each.step < collapsedStep }))
    .toSorted((one, other) => Number(other.isSound) - Number(one.isSound));
}
