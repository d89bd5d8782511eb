import { isEvaluationDue, startOfRun } from '../training/core/cursor.ts';
import type { EvaluationLine } from '../training/arithmetic/evaluation.ts';
import type { Plan } from '../training/core/plan.ts';
import type { Callback } from './callback.ts';
import { handleEvents, type StepLine } from './run-events.ts';

/**
 * A completed step, as a program that calls `train` gets it: its line of losses.jsonl, with its
 * evaluations and checkpoint.
 */
export interface TrainingStep extends StepLine {
  /** Number of steps of the whole run. */
  readonly steps: number;
  /** Number of passes through the training data so far, with a fraction. */
  readonly epoch: number;
  /** The number of an epoch that ended with this step, from 1. */
  readonly endedEpoch?: number;
  /**
   * Evaluations that were made after this step; after a resume, also those that were due before it.
   */
  readonly evaluations?: readonly EvaluationLine[];
  /** Path of a checkpoint that was written since the last step. */
  readonly checkpoint?: string;
}

/**
 * Reports each completed step to a program that calls `train`. A step with evaluations waits until
 * they are complete, or the run ends.
 *
 * @param samples The number of samples in the training data, which make one epoch.
 */
export function feedSteps(samples: number, emit: (step: TrainingStep) => void): Callback {
  let plan: Plan;
  let held: TrainingStep | undefined;
  let evaluations: EvaluationLine[] = [];
  let checkpoint: string | undefined;

  function release(): void {
    if (held === undefined) return;
    emit({ ...held, ...(evaluations.length === 0 ? {} : { evaluations }) });
    held = undefined;
    evaluations = [];
  }

  return {
    onStart: (started) => void ({ plan } = started),
    onEvent: handleEvents({
      'written-checkpoint'({ path }) {
        checkpoint = path;
      },
      'report-step'({ line, images }) {
        release();
        const before = (line.images - images) / samples;
        const epoch = line.images / samples;
        held = {
          ...line,
          steps: plan.totalSteps,
          epoch,
          ...(Math.floor(epoch) > Math.floor(before) ? { endedEpoch: Math.floor(epoch) } : {}),
          ...(checkpoint === undefined ? {} : { checkpoint }),
        };
        checkpoint = undefined;
        if (!isEvaluationDue(plan, { ...startOfRun, step: line.step })) release();
      },
      'complete-evaluation'({ line }) {
        evaluations.push(line);
        if (line.evaluation === plan.evaluate?.evaluations.at(-1)?.name) release();
      },
    }),
    onClose: release,
  };
}
