/**
 * Where a run stands: which round is next, where its batch starts in the data, and which samples of
 * an evaluation are next.
 */
import type { Plan, PlannedPhase } from './plan.ts';

export interface Cursor {
  readonly step: number;
  /** Index of the recipe's phase that the next round belongs to. */
  readonly phase: number;
  readonly repetition: number;
  /** Completed rounds of the run; also the number of the next round, which keys its randomness. */
  readonly round: number;
  /** Samples drawn from the data stream so far. */
  readonly samplePosition: number;
}

export const startOfRun: Cursor = { step: 0, phase: 0, repetition: 0, round: 0, samplePosition: 0 };

/**
 * Moves the run's position, the cursor, on by a training round: to the next repetition, phase or
 * step.
 */
export function advance({ run, phases }: Pick<Plan, 'run' | 'phases'>, cursor: Cursor): Cursor {
  const phase = phases[cursor.phase]!;
  const next = {
    ...cursor,
    round: cursor.round + 1,
    samplePosition: cursor.samplePosition + (phase.readsData ? run.batchSize : 0),
  };
  if (cursor.repetition + 1 < phase.repeat) return { ...next, repetition: cursor.repetition + 1 };
  if (cursor.phase + 1 < phases.length) return { ...next, phase: cursor.phase + 1, repetition: 0 };
  return { ...next, step: cursor.step + 1, phase: 0, repetition: 0 };
}

export function isStepBoundary(cursor: Cursor): boolean {
  return cursor.phase === 0 && cursor.repetition === 0;
}

/**
 * Whether something that happens every `everySteps` steps (0: only at the end), and at the end of
 * the run, is due at this point.
 */
export function isDue(
  { totalSteps }: Pick<Plan, 'totalSteps'>,
  cursor: Cursor,
  everySteps: number,
): boolean {
  const { step } = cursor;
  return (
    isStepBoundary(cursor) &&
    step > 0 &&
    (step === totalSteps || (everySteps > 0 && step % everySteps === 0))
  );
}

export function isGridDue(
  plan: Pick<Plan, 'totalSteps' | 'gridEverySteps' | 'earlyGrids' | 'gridSamples'>,
  cursor: Cursor,
): boolean {
  if (plan.gridSamples === 0) return false;
  const isEarly = isStepBoundary(cursor) && plan.earlyGrids?.includes(cursor.step) === true;
  return isEarly || isDue(plan, cursor, plan.gridEverySteps);
}

/**
 * Samples that one step takes from the data. A recipe that reads none counts one batch, so that a
 * run still has a length.
 */
export function imagesPerStep(phases: readonly PlannedPhase[], batchSize: number): number {
  const batches = phases.reduce((sum, phase) => sum + (phase.readsData ? phase.repeat : 0), 0);
  return batchSize * Math.max(1, batches);
}

/** A batch of an evaluation: samples [start, start + count) of the split that it goes through. */
export interface EvaluationBatch {
  readonly evaluation: number;
  readonly start: number;
  readonly count: number;
}

type EvaluationPlan = Pick<Plan, 'run' | 'evaluate'>;

/**
 * The first batch to evaluate, if evaluations are due at this point of the run; `done` evaluations
 * are complete already.
 */
export function firstEvaluation(
  plan: EvaluationPlan & Pick<Plan, 'totalSteps'>,
  cursor: Cursor,
  done = 0,
): EvaluationBatch | undefined {
  if (plan.evaluate === undefined || !isDue(plan, cursor, plan.evaluate.everySteps))
    return undefined;
  return batchAt(plan, done, 0);
}

/** The first batch of the evaluation with this index. */
export function firstBatchOf(
  plan: EvaluationPlan,
  evaluation: number,
): EvaluationBatch | undefined {
  return batchAt(plan, evaluation, 0);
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
 * smaller rest of the split.
 */
function batchAt(
  { run, evaluate }: EvaluationPlan,
  evaluation: number,
  start: number,
): EvaluationBatch | undefined {
  const samples = evaluate!.evaluations[evaluation]?.samples;
  return samples === undefined
    ? undefined
    : { evaluation, start, count: Math.min(run.batchSize, samples - start) };
}
