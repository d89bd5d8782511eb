/**
 * Notices when a run has become much worse than it was, or generates nothing but noise. Pure: it
 * follows from losses and evaluations alone, so a resumed run finds the same.
 */
import { qualityName } from '@lockstep/shared';
import type { EvaluationLine } from '../../training/arithmetic/evaluation.ts';
import { type BestEvaluation, findBestEvaluations } from './best-evaluations.ts';
import type { Collapse } from './collapse-sign.ts';
import { condenseEvaluations } from './condense.ts';
import {
  createLossState,
  findCalmStep,
  judgeDiscriminator,
  judgeLoss,
  type LossState,
} from './loss-watch.ts';
import {
  createScoreState,
  judgeScores,
  readScores,
  type ScoredStep,
  type ScoreState,
} from './score-watch.ts';

/** `quality`: the scores of generated images. `loss`: the sum of the phases' losses. */
export const collapseSigns = ['quality', 'loss'] as const;
export type CollapseSign = (typeof collapseSigns)[number];

export type CollapseWatch = ReturnType<typeof createCollapseWatch>;

/** The metric by which a scored run keeps a checkpoint without being asked. */
export const lowestFid = `${qualityName}/fid:min`;

export interface WatchOptions {
  /**
   * Whether the run has Lockstep's evaluation `quality`. `off`: not now, but perhaps before it was
   * resumed. `never`: an evaluation of that name is the recipe's own.
   */
  readonly scores: 'on' | 'off' | 'never';
  readonly totalSteps: number;
  /** Whether the weights of a step are gone, so that a new best need not beat its scores. */
  readonly isLost?: (step: number) => boolean;
}

/** The steps that are done already, as the run's history has judged them. */
export interface WatchedPast {
  readonly lossState: LossState;
  readonly scoreState: ScoreState;
  readonly evaluations: readonly EvaluationLine[];
}

/** Creates the watch that finds signs of a collapse in losses and scores. */
export function createCollapseWatch(
  { scores, totalSteps, isLost }: WatchOptions,
  past?: WatchedPast,
) {
  const scored = scores === 'never' ? undefined : past;
  const loss = structuredClone(past?.lossState) ?? createLossState();
  const quality = structuredClone(scored?.scoreState) ?? createScoreState(totalSteps);
  let evaluations = (scored?.evaluations ?? []).filter((line) => line.evaluation === qualityName);
  const findBest = (): BestEvaluation | undefined =>
    findBestEvaluations(
      lowestFid,
      evaluations.filter(({ step }) => !isLost?.(step)),
    )[0];
  return {
    /** `value`: the sum over `phases`, which are those that ran in the step. */
    takeLoss: (step: number, value: number, phases: readonly string[] = []): void =>
      judgeLoss(loss, step, value, phases),
    takeMetrics: (metrics: Readonly<Record<string, number>>): void =>
      judgeDiscriminator(loss, metrics),
    /** What is known of the losses and metrics that were taken. */
    losses: loss as Readonly<LossState>,
    /** Returns whether these are the scores with the lowest fid so far. */
    takeEvaluation(line: EvaluationLine): boolean {
      if (scores === 'never' || line.evaluation !== qualityName) return false;
      evaluations.push(line);
      judgeScores(quality, line);
      return findBest()?.step === line.step;
    },
    /** The evaluation with the lowest fid whose weights are not lost. */
    found: findBest,
    /** The evaluations `quality` that still matter. */
    get evaluations(): readonly EvaluationLine[] {
      return evaluations;
    },
    /** Forgets evaluations that decide nothing any more. `names`: the checkpoints that exist. */
    condense(names: readonly string[]): void {
      evaluations = condenseEvaluations(evaluations, names);
    },
    /** The first collapse of the run, also if it has recovered. */
    first: (): Collapse | undefined =>
      (quality.first?.step ?? Infinity) < (loss.first?.step ?? Infinity)
        ? quality.first
        : loss.first,
    /** The collapse that lasts until now, by this sign. */
    present: (sign: CollapseSign): Collapse | undefined =>
      sign === 'loss' ? loss.present : scores === 'on' ? quality.present : undefined,
    /** The last step before the loss rose; undefined unless it is high now. */
    calmStep: (): number | undefined => findCalmStep(loss),
    /** The last scores of `quality`, and those with the lowest fid of as many images. */
    scores(): (ScoredStep & { readonly best: ScoredStep | undefined }) | undefined {
      const bestStep = findBest()?.step;
      const [last, best] = [evaluations.at(-1), evaluations.find(({ step }) => step === bestStep)];
      return last && { ...readScores(last), best: best && readScores(best) };
    },
  };
}

/** The collapse from which a run has not recovered, by any sign. */
export function findLastingCollapse(watch: CollapseWatch | undefined): Collapse | undefined {
  const all = collapseSigns.flatMap((sign) => watch?.present(sign) ?? []);
  return all[0] && { ...all[0], sinceStep: Math.min(...all.map(({ sinceStep }) => sinceStep)) };
}
