/** Warnings about options and recipes that work, but hardly as intended. Pure. */
import {
  type Manifests,
  type UserMessage,
  msg,
  option,
  type RunSettings,
  shardSizes,
  stepsUntilZero,
} from '@lockstep/shared';
import type { PreparedRun, RunPlan } from './plan.ts';

/**
 * Warnings about learning rates that are 0 before the run ends, or whose warm-up is longer than the
 * run. Networks with the same problem share one. `isTrial`: `--steps` has cut a built-in recipe
 * short, whose warm-up nobody can change.
 */
export function unsuitableSchedules(
  { recipe, run, totalSteps }: Pick<PreparedRun, 'recipe'> & Pick<RunPlan, 'run' | 'totalSteps'>,
  learningRate: number | undefined,
  isTrial = false,
): string[] {
  const problemOf = ({
    schedule,
    learningRate: own,
  }: PreparedRun['recipe']['optimizers'][string]): string | undefined => {
    if (schedule === undefined) return undefined;
    const { warmupSteps = 0 } = schedule;
    if (warmupSteps >= totalSteps)
      return isTrial
        ? undefined
        : `still rises when the run ends: its warm-up has ${warmupSteps} steps, and the run ${totalSteps}.`;
    const holdSteps = 'holdSteps' in schedule ? (schedule.holdSteps ?? 0) : 0;
    if (warmupSteps + holdSteps >= totalSteps)
      return `never decays: it is held until step ${warmupSteps + holdSteps}, and the run has ${totalSteps}. Lower schedule.holdSteps, or train longer.`;
    const steps = stepsUntilZero(schedule, learningRate ?? own, totalSteps);
    if (steps === undefined) return undefined;
    const remedy =
      run.scheduleSteps === undefined
        ? 'Leave schedule.steps out of the recipe, and the schedule spans the run; or let it end above 0, as with to: 0.01.'
        : 'They were planned when the run began. To train on, start a new run with --init-from and the directory of this one, and --init-optimizer.';
    return `is 0 after ${steps} steps, and the other ${totalSteps - steps} train nothing. ${remedy}`;
  };
  const networksWith = new Map<string, string[]>();
  for (const [name, spec] of Object.entries(recipe.optimizers)) {
    const problem = problemOf(spec);
    if (problem !== undefined)
      networksWith.set(problem, [...(networksWith.get(problem) ?? []), name]);
  }
  return [...networksWith].map(
    ([problem, names]) => `The learning rate of ${names.join(', ')} ${problem}`,
  );
}

/** Returns a warning for each phase that begins only after the run's last step. */
export function unreachedPhases({
  phases,
  totalSteps,
}: Pick<RunPlan, 'phases' | 'totalSteps'>): string[] {
  return phases
    .filter(({ from = 0 }) => from >= totalSteps)
    .map(
      ({ name, from }) =>
        `The phase '${name}' never runs: it begins after ${from} steps, and the run has ${totalSteps}. Lower its from, or train longer.`,
    );
}

/**
 * The fewest samples that a shard needs for batch normalization: the mean and variance of fewer are
 * too noisy.
 */
const fewestSamples = 3;

export function unsuitableShards(
  manifests: Manifests,
  { batchSize, shardCount }: Pick<RunSettings, 'batchSize' | 'shardCount'>,
): UserMessage[] {
  const samples = Math.min(...shardSizes(batchSize, shardCount));
  const networks = Object.entries(manifests)
    .filter(([, { state }]) =>
      state?.parameters.some(
        ({ frozen, normalizes }) => frozen === undefined && normalizes === undefined,
      ),
    )
    .map(([name]) => name);
  if (samples >= fewestSamples || networks.length === 0) return [];
  const size = samples === 1 ? 'one sample' : `${samples} samples`;
  const remedy =
    batchSize < fewestSamples
      ? msg`raise ${option({ batchSize })}, or use instance or layer normalization`
      : msg`lower ${option({ shards: shardCount })}, or raise ${option({ batchSize })}`;
  return [
    msg`Batch normalization (${networks.join(', ')}) uses the statistics of a shard, and shards of ${size} are too small for it: ${remedy}.`,
  ];
}
