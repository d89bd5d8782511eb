/** Warnings about options and recipes that work, but hardly as intended. Pure. */
import {
  type Manifests,
  type UserMessage,
  msg,
  option,
  type OptionValues,
  type RunSettings,
  shardSizes,
  stepsUntilZero,
  defaultShardSamples,
} from '@lockstep/shared';
import type { Options } from '../options/option-table.ts';
import type { PreparedRun, RunPlan } from '../setup/plan.ts';
import type { Devices } from './local-workers/plan-local-workers.ts';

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
  return [
    msg`Batch normalization (${networks.join(', ')}) uses the statistics of a shard, and shards of ${size} are too small for it: lower ${option({ shards: shardCount })}, or raise ${option({ batchSize })}.`,
  ];
}

interface ShardSettings
  extends Pick<RunSettings, 'batchSize' | 'shardCount'>, Pick<Options, 'spawn' | 'backend'> {
  readonly workers: number;
  readonly gpus: Devices['gpus'];
  /** Whether the batch and its shards are the recipe's, which suit how it learns. */
  readonly isDefaultBatch?: boolean;
  /** With a pretrained base, one sample can keep a GPU busy. */
  readonly bases?: RunSettings['bases'] | undefined;
}

/**
 * The fewest samples that keep a GPU busy: a shard with fewer takes it about as long as a larger
 * one.
 */
const fewestGpuSamples = defaultShardSamples / 2;

/**
 * Warns if workers would have no shards, or GPUs too small ones. `isResumed`: the run keeps its
 * batch and its shards.
 */
export function workNote(sharing: ShardSettings, isResumed: boolean): UserMessage | undefined {
  const { workers, batchSize, shardCount, gpus } = sharing;
  const idle = workers - shardCount;
  const samples = Math.floor(batchSize / shardCount);
  const isSmall = gpus.length > 0 && samples < fewestGpuSamples && sharing.bases === undefined;
  if (idle <= 0 && (!isSmall || sharing.isDefaultBatch === true)) return undefined;
  const problem =
    idle > 0
      ? `${idle} of ${workers} workers will have nothing to do, since a batch of ${batchSize} has ${shardCount} shard${shardCount === 1 ? '' : 's'}.`
      : `Shards of ${samples} samples are too small to keep a GPU busy.`;
  if (!isResumed)
    return msg`${problem} ${option(remedy(sharing))} would use all of them, for a new run with other weights.`;
  return idle > 0
    ? msg`${problem} A resumed run keeps its shards: ${option({ workers: shardCount })} is enough.`
    : undefined;
}

function remedy({ workers, batchSize, spawn, backend, gpus, bases }: ShardSettings): OptionValues {
  if (bases !== undefined && batchSize < workers) return { batchSize: workers, shards: workers };
  const isOnCpu = spawn && gpus.length === 0 && backend !== 'webgpu';
  if (batchSize / workers >= (isOnCpu || bases !== undefined ? 1 : fewestGpuSamples))
    return { shards: workers };
  return { batchSize: workers * defaultShardSamples, shards: workers };
}
