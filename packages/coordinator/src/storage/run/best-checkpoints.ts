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

/** The best checkpoint from before any lasting collapse. It may be that of step 0. */
export function findSoundCheckpoint(
  judges: Judges,
  names: readonly string[],
): BestCheckpoint | undefined {
  return findBestCheckpoints(judges, names).find(({ isSound }) => isSound);
}

/**
 * The checkpoint that stands for a run, in commands and in model/: the best after `--keep-best` or
 * a lasting collapse. Undefined means the newest. Step 0 is never chosen: it has learned nothing.
 */
export function findChosenCheckpoint(
  judges: Judges,
  names: readonly string[],
): BestCheckpoint | undefined {
  const hasCollapsed = findLastingCollapse(judges.watch) !== undefined;
  const trained = names.filter((name) => name !== stepName(0));
  // In a healthy run, an earlier fid is often a little lower by chance.
  return findBestCheckpoints(judges, trained).find(
    ({ chosenBy, isSound }) => chosenBy === 'keep-best' || (hasCollapsed && isSound),
  );
}

export function describeChoice({ chosenBy, evaluation }: BestCheckpoint): string {
  if (evaluation === undefined) return 'the last before the loss rose';
  const flag = chosenBy === 'keep-best' ? ' (--keep-best)' : '';
  return `the best${flag}, with ${evaluation.metric} ${Number(evaluation.value.toPrecision(5))}`;
}
