/** Hands each step to the program that has called `train`. */
import { createTrainingSteps, type TrainingStep } from '../../reporting/training-steps.ts';
import type { Callback, Watched } from './callback.ts';

export function feedSteps({ planned }: Watched, emit: (step: TrainingStep) => void): Callback {
  const samples = planned.prepared.dataset.count;
  return { onStart: ({ plan }) => createTrainingSteps({ plan, samples, emit }) };
}
