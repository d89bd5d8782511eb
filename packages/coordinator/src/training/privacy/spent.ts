import { countRounds, type Privacy } from '@lockstep/shared';
import type { Plan } from '../core/plan.ts';
import { createAccountant } from './accountant.ts';

/**
 * The rounds of the first `steps` steps that read data. The others, such as those of a GAN's
 * generator, spend nothing.
 */
export function privateRounds(phases: Plan['phases'], steps: number): number {
  return countRounds(
    phases.filter(({ readsData }) => readsData),
    steps,
  );
}

type PrivacyPlan = Pick<Plan, 'phases' | 'totalSteps' | 'lostRounds' | 'hasNoEpsilon'> & {
  readonly run: { readonly batchSize: number; readonly privacy?: Privacy };
};

/**
 * Returns the function that computes the epsilon that a run has spent after a step, rounded up.
 * Undefined for a run without a guarantee.
 */
export function epsilonAfter({
  run: { privacy, batchSize },
  phases,
  totalSteps,
  lostRounds = 0,
  hasNoEpsilon,
}: PrivacyPlan): ((step: number) => number) | undefined {
  if (privacy === undefined || hasNoEpsilon) return undefined;
  const accountant = createAccountant({
    ...privacy,
    batchSize,
    rounds: privateRounds(phases, totalSteps) + lostRounds,
  });
  return (step) => Math.ceil(1e4 * accountant(privateRounds(phases, step) + lostRounds)) / 1e4;
}
