/**
 * In which steps the phases of a recipe run, and how many rounds and batches they take. The
 * coordinator and the workers count alike. A `step` here is a number of completed steps.
 */
import type { Phase } from './recipe.ts';

export type PhaseSteps = Pick<Phase, 'repeat' | 'every' | 'from'>;
export type PhaseBatches = PhaseSteps & Pick<Phase, 'sameBatch'> & { readonly readsData: boolean };

export function runsInStep({ every = 1, from = 0 }: PhaseSteps, step: number): boolean {
  return step >= from && (step - from) % every === 0;
}

export function runsInEveryStep({ every = 1, from = 0 }: PhaseSteps): boolean {
  return every === 1 && from === 0;
}

/** In how many of the first `steps` steps a phase runs. */
function countActiveSteps({ every = 1, from = 0 }: PhaseSteps, steps: number): number {
  return Math.max(0, Math.ceil((steps - from) / every));
}

/** The rounds of these phases in the first `steps` steps. */
export function countRounds(phases: readonly PhaseSteps[], steps: number): number {
  return phases.reduce(
    (sum, phase) => sum + (phase.repeat ?? 1) * countActiveSteps(phase, steps),
    0,
  );
}

/** The most steps whose `count` is at most `limit`. The count never falls, and has no bound. */
export function mostStepsWithin(count: (steps: number) => number, limit: number): number {
  let [within, beyond] = [0, 1];
  while (count(beyond) <= limit) [within, beyond] = [beyond, 2 * beyond];
  for (;;) {
    const middle = Math.floor((within + beyond) / 2);
    if (middle === within || middle === beyond) return within;
    if (count(middle) <= limit) within = middle;
    else beyond = middle;
  }
}

/** The step of a round, and the index of its phase. */
export function locateRound(
  phases: readonly PhaseSteps[],
  round: number,
): { readonly step: number; readonly phase: number } {
  const step = mostStepsWithin((steps) => countRounds(phases, steps), round);
  let left = round - countRounds(phases, step);
  const phase = phases.findIndex(
    (each) => runsInStep(each, step) && (left -= each.repeat ?? 1) < 0,
  );
  return { step, phase };
}

/**
 * The phases that read data, grouped by batch: one that takes a new batch, and then those that
 * share it by `sameBatch`.
 */
export function groupByBatch<P extends PhaseBatches>(phases: readonly P[]): P[][] {
  const groups: P[][] = [];
  for (const phase of phases.filter(({ readsData }) => readsData))
    if (phase.sameBatch === true && groups.length > 0) groups.at(-1)!.push(phase);
    else groups.push([phase]);
  return groups;
}

/** The phase that runs whenever one of the group does. Recipes without one are refused. */
export function findMostFrequent<P extends PhaseSteps>(group: readonly P[]): P | undefined {
  return group.find((phase) =>
    group.every(({ every = 1, from = 0 }) =>
      [from, from + every].every((step) => runsInStep(phase, step)),
    ),
  );
}

/** The batches that the first `steps` steps take from the data. */
export function countBatches(phases: readonly PhaseBatches[], steps: number): number {
  return groupByBatch(phases).reduce((sum, group) => {
    const first = group[0]!;
    const ofRepetitions = countRounds([first], steps) - countActiveSteps(first, steps);
    return sum + countActiveSteps(findMostFrequent(group)!, steps) + ofRepetitions;
  }, 0);
}
