/** Findings about learning-rate schedules and phases that do not fit the length of a run. */
import { msg, type OptimizerSpec, type Recipe, stepsUntilZero } from '@lockstep/shared';
import type { RunPlan } from '../plan.ts';
import type { RunRequest } from '../request.ts';
import type { Finding, Remedy } from './advise.ts';
import { repeatRun } from './new-run.ts';

type Optimizers = Recipe['optimizers'];

/** Finds the phases that begin only after the run's last step. */
export function findUnreachedPhases({
  phases,
  totalSteps,
}: Pick<RunPlan, 'phases' | 'totalSteps'>): Finding[] {
  const steps = 1 + Math.max(...phases.map(({ from = 0 }) => from));
  return phases
    .filter(({ from = 0 }) => from >= totalSteps)
    .map(({ name, from }) => {
      const problem = `The phase '${name}' never runs: it begins after ${from} steps, and the run has ${totalSteps}. Lower its 'from' in the recipe.`;
      return { topic: 'unreached-phase', problem, remedies: [trainLonger(problem, steps)] };
    });
}

/**
 * Finds learning rates whose warm-up or hold lasts for the whole run.
 *
 * @param isTrial Whether `--steps` has cut a built-in recipe short, whose schedule nobody can change.
 */
export function findUnreachedDecays(
  optimizers: Optimizers,
  totalSteps: number,
  isTrial: boolean,
): Finding[] {
  if (isTrial) return [];
  const problems = groupNetworks(optimizers, ({ schedule }) => {
    const { warmupSteps = 0 } = schedule ?? {};
    if (warmupSteps >= totalSteps)
      return `still rises when the run ends: its warm-up has ${warmupSteps} steps, and the run ${totalSteps}. Lower schedule.warmupSteps in the recipe.`;
    return decayStart(schedule) < totalSteps
      ? undefined
      : `never decays: it is held until step ${decayStart(schedule)}, and the run has ${totalSteps}. Lower schedule.holdSteps in the recipe.`;
  });
  const steps =
    1 + Math.max(...Object.values(optimizers).map(({ schedule }) => decayStart(schedule)));
  return problems.map(([facts, networks]) => {
    const problem = `The learning rate of ${networks} ${facts}`;
    return { topic: 'unreached-decay', problem, remedies: [trainLonger(problem, steps)] };
  });
}

/** Finds learning rates that are 0 before the run ends, as when `--resume` has made a private run longer. */
export function findSpentSchedules(
  optimizers: Optimizers,
  plan: Pick<RunPlan, 'scheduleSteps' | 'totalSteps' | 'resolvedFlags'>,
  { commandLine, origin: { resumes, base } }: Pick<RunRequest, 'commandLine' | 'origin'>,
): Finding[] {
  const { scheduleSteps, totalSteps, resolvedFlags } = plan;
  const spent = groupNetworks(
    optimizers,
    ({ schedule, learningRate }) =>
      schedule && stepsUntilZero(schedule, resolvedFlags.learningRate ?? learningRate, totalSteps),
  );
  return spent.map(([steps, networks]) => {
    const cause =
      steps === scheduleSteps
        ? 'The schedule keeps the length that the run had when it began.'
        : 'Leave schedule.steps out of the recipe, so that the schedule spans the run, or let it end above 0, as with to: 0.01.';
    const problem = `The learning rate of ${networks} is 0 after ${steps} steps, and the other ${totalSteps - steps} train nothing. ${cause}`;
    const shorter: Remedy = {
      add: { steps },
      remove: ['epochs'],
      describe: ({ flags }) => msg`${problem} With ${flags}, the run ends there.`,
    };
    if (resumes === undefined) return { topic: 'spent-schedule', problem, remedies: [shorter] };
    const start = { initFrom: resumes, initOptimizer: true, steps: totalSteps - steps };
    const { add, remove = [] } = repeatRun(commandLine, base!, start);
    const anew: Remedy = {
      add,
      remove: [...remove, 'epochs'],
      describe: ({ command }) => `${problem} To train on, start a new run: '${command}'.`,
    };
    return { topic: 'spent-schedule', problem, remedies: [anew] };
  });
}

function trainLonger(problem: string, steps: number): Remedy {
  return {
    add: { steps },
    remove: ['epochs'],
    describe: ({ flags }) => msg`${problem} Or train longer: at least ${flags}.`,
  };
}

/** The number of steps of a schedule's warm-up and hold. */
function decayStart(schedule: OptimizerSpec['schedule']): number {
  if (schedule === undefined) return 0;
  return (schedule.warmupSteps ?? 0) + ('holdSteps' in schedule ? (schedule.holdSteps ?? 0) : 0);
}

/** Returns each problem that `find` reports, with the names of the networks that have it. */
function groupNetworks<Problem>(
  optimizers: Optimizers,
  find: (optimizer: Optimizers[string]) => Problem | undefined,
): [Problem, string][] {
  const networks = new Map<Problem, string[]>();
  for (const [name, optimizer] of Object.entries(optimizers)) {
    const problem = find(optimizer);
    if (problem !== undefined) networks.set(problem, [...(networks.get(problem) ?? []), name]);
  }
  return [...networks].map(([problem, names]) => [problem, names.join(', ')]);
}
