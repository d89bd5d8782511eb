import { createStepFeed } from './reporting/step-feed.ts';
import type { TrainingStep } from './reporting/training-steps.ts';
import { runInProgram, type TrainOptions } from './session/run-in-program.ts';
import type { TrainingResult } from './session/train.ts';

export type { TrainingResult, TrainOptions };

/**
 * A run that is under way. Iterate it in one loop for its steps as they complete, with their
 * evaluations; leaving the loop does not stop the run. For a slow loop the newest 1024 steps are
 * kept. The loop ends with the run, and throws what `result` rejects with.
 */
export interface Training extends AsyncIterable<TrainingStep> {
  /** Rejects with the LockstepError that would give the program its exit code. */
  readonly result: Promise<TrainingResult>;
}

/**
 * Trains from within a program, without the terminal, the signals and the exit code of the
 * `coordinator` program.
 *
 * @example
 * import { train } from 'lockstep';
 *
 * const training = train({ data: 'photos/', spawn: true, workers: 2, epochs: 5 });
 * for await (const { step, loss } of training) console.log(step, loss);
 * const { directory, weightsSha256 } = await training.result;
 */
export function train(options: TrainOptions = {}): Training {
  const result: Promise<TrainingResult> = runInProgram(options, {
    onStep: (line) => steps.push(line),
  });
  const steps = createStepFeed<TrainingStep>(result);
  return { result, [Symbol.asyncIterator]: () => steps[Symbol.asyncIterator]() };
}
