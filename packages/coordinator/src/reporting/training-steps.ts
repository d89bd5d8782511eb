import { isDue, startOfRun } from '../training/core/cursor.ts';
import type { EvaluationLine } from '../training/arithmetic/evaluation.ts';
import type { Plan } from '../training/core/plan.ts';
import { type RunSink, sinkOf, type StepLine } from './fact.ts';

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

export interface TrainingStepsOptions {
  readonly plan: Pick<Plan, 'totalSteps' | 'evaluate' | 'phases'>;
  /** Number of samples in the training data, which make one epoch. */
  readonly samples: number;
  readonly emit: (step: TrainingStep) => void;
}

/**
 * Reports each completed step to a program that calls `train`. A step with evaluations waits until
 * they are complete, or the run ends.
 */
export function createTrainingSteps({ plan, samples, emit }: TrainingStepsOptions): RunSink {
  let held: TrainingStep | undefined;
  let evaluations: EvaluationLine[] = [];
  let checkpoint: string | undefined;
  const last = plan.evaluate?.evaluations.at(-1)?.name;

  function release(): void {
    if (held === undefined) return;
    emit({ ...held, ...(evaluations.length === 0 ? {} : { evaluations }) });
    held = undefined;
    evaluations = [];
  }

  return {
    ...sinkOf({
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
        if (
          plan.evaluate === undefined ||
          !isDue(plan, { ...startOfRun, step: line.step }, plan.evaluate.everySteps)
        )
          release();
      },
      'complete-evaluation'({ line }) {
        evaluations.push(line);
        if (line.evaluation === last) release();
      },
    }),
    close: async () => release(),
  };
}
