/**
 * Where a run stands: which round is next, where its batch starts in the data, and which samples of
 * an evaluation are next.
 */
import { countBatches, runsInStep } from '@lockstep/shared';
import type { Plan, PlannedPhase } from './plan.ts';

export interface Cursor {
  readonly step: number;
  /** Index of the recipe's phase that the next round belongs to. */
  readonly phase: number;
  readonly repetition: number;
  /** Completed rounds of the run; also the number of the next round, which keys its randomness. */
  readonly round: number;
  /** Where the next batch to be read begins in the data stream. */
  readonly samplePosition: number;
}

type Phases = Pick<Plan, 'phases'>;

/** The position before the first round, if the recipe's first phase runs in the first step. */
export const startOfRun: Cursor = { step: 0, phase: 0, repetition: 0, round: 0, samplePosition: 0 };

/** The position before the first round: at the first phase that runs in the first step. */
export function firstCursor(plan: Phases): Cursor {
  return { ...startOfRun, phase: nextPhase(plan, 0) };
}

/** The index of the first phase after `after` that runs in a step, or -1. */
function nextPhase({ phases }: Phases, step: number, after = -1): number {
  return phases.findIndex((phase, index) => index > after && runsInStep(phase, step));
}

/**
 * Moves the run's position, the cursor, on by a training round: to the next repetition, phase or
 * step.
 */
export function advance(plan: Pick<Plan, 'run' | 'phases'>, cursor: Cursor): Cursor {
  const { step, repetition } = cursor;
  const { readsData, repeat } = plan.phases[cursor.phase]!;
  const endsBatch = readsData && !isBatchReadAgain(plan, cursor);
  const next = {
    ...cursor,
    round: cursor.round + 1,
    samplePosition: cursor.samplePosition + (endsBatch ? plan.run.batchSize : 0),
  };
  if (repetition + 1 < repeat) return { ...next, repetition: repetition + 1 };
  const phase = nextPhase(plan, step, cursor.phase);
  if (phase >= 0) return { ...next, phase, repetition: 0 };
  return { ...next, step: step + 1, phase: nextPhase(plan, step + 1), repetition: 0 };
}

/** Whether a later round of the step reads the batch of this round (`sameBatch`). */
function isBatchReadAgain({ phases }: Phases, { step, phase, repetition }: Cursor): boolean {
  const own = phases[phase]!;
  if (repetition + 1 < own.repeat) return own.sameBatch === true;
  for (const later of phases.slice(phase + 1).filter(({ readsData }) => readsData)) {
    if (later.sameBatch !== true) return false;
    if (runsInStep(later, step)) return true;
  }
  return false;
}

/** Whether no round of the cursor's step is complete. */
export function isStepBoundary(plan: Phases, { step, phase, repetition }: Cursor): boolean {
  return repetition === 0 && phase <= nextPhase(plan, step);
}

/**
 * Whether something that happens every `everySteps` steps (0: only at the end), and at the end of
 * the run, is due at this point.
 */
export function isDue(
  plan: Pick<Plan, 'totalSteps' | 'phases'>,
  cursor: Cursor,
  everySteps: number,
): boolean {
  const { step } = cursor;
  return (
    isStepBoundary(plan, cursor) &&
    step > 0 &&
    (step === plan.totalSteps || (everySteps > 0 && step % everySteps === 0))
  );
}

export function isGridDue(
  plan: Pick<
    Plan,
    'totalSteps' | 'gridEverySteps' | 'earlyGrids' | 'gridSamples' | 'gridsThinFromStep' | 'phases'
  >,
  cursor: Cursor,
): boolean {
  if (plan.gridSamples === 0) return false;
  const isEarly = isStepBoundary(plan, cursor) && plan.earlyGrids?.includes(cursor.step) === true;
  let everySteps = plan.gridEverySteps;
  for (let from = plan.gridsThinFromStep ?? Infinity; from < cursor.step; from *= 2)
    everySteps *= 2;
  return isEarly || isDue(plan, cursor, everySteps);
}

/**
 * Samples that the first `steps` steps take from the data. A recipe that reads none counts one
 * batch for each step, so that a run still has a length.
 */
export function countSamples(
  phases: readonly PlannedPhase[],
  batchSize: number,
  steps: number,
): number {
  const readsData = phases.some((phase) => phase.readsData);
  return batchSize * (readsData ? countBatches(phases, steps) : steps);
}

/** A batch of an evaluation: samples [start, start + count) of the split that it goes through. */
export interface EvaluationBatch {
  readonly evaluation: number;
  /** The samples from here on have classes that the model lacks. */
  readonly beginsUnknownClasses?: true;
  readonly start: number;
  readonly count: number;
  /** As in WORK. */
  readonly isOnce?: true;
  readonly hasWholeBatches?: true;
}

type EvaluationPlan = Pick<Plan, 'run' | 'evaluate'>;

/**
 * The first batch to evaluate, if evaluations are due at this point of the run; `done` evaluations
 * are complete already.
 */
export function firstEvaluation(
  plan: EvaluationPlan & Pick<Plan, 'totalSteps' | 'phases'>,
  cursor: Cursor,
  done = 0,
): EvaluationBatch | undefined {
  return isEvaluationDue(plan, cursor) ? batchAt(plan, done, 0) : undefined;
}

export function isEvaluationDue(
  plan: Pick<Plan, 'evaluate' | 'totalSteps' | 'phases'>,
  cursor: Cursor,
): boolean {
  if (plan.evaluate === undefined) return false;
  const { everySteps, formerEnds } = plan.evaluate;
  const wasEnd = formerEnds?.includes(cursor.step) === true && isStepBoundary(plan, cursor);
  return wasEnd || isDue(plan, cursor, everySteps);
}

export function nextEvaluation(
  plan: EvaluationPlan,
  batch: EvaluationBatch,
): EvaluationBatch | undefined {
  return isLastOfEvaluation(plan, batch)
    ? batchAt(plan, batch.evaluation + 1, 0)
    : batchAt(plan, batch.evaluation, batch.start + batch.count);
}

export function isLastOfEvaluation(
  { evaluate }: EvaluationPlan,
  { evaluation, start, count }: EvaluationBatch,
): boolean {
  return start + count === evaluate!.evaluations[evaluation]!.samples;
}

/**
 * The batch of an evaluation that begins at sample `start`: as large as those of training, or the
 * smaller rest of the split, or of its samples of known classes. With `wholeBatches`, it is so many of those.
 */
export function batchAt(
  { run, evaluate }: EvaluationPlan,
  evaluation: number,
  start: number,
): EvaluationBatch | undefined {
  const { samples, knownSamples = 0, wholeBatches } = evaluate!.evaluations[evaluation] ?? {};
  if (samples === undefined) return undefined;
  const end = start < knownSamples ? knownSamples : samples;
  return {
    evaluation,
    start,
    count: Math.min(run.batchSize * (wholeBatches ?? 1), end - start),
    ...(wholeBatches !== undefined && { hasWholeBatches: true }),
    ...(start > 0 && start === knownSamples && { beginsUnknownClasses: true }),
  };
}
