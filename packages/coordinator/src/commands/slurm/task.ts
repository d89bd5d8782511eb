/**
 * Decides from Slurm's variables what a task of a Slurm step does in a run, and with which
 * arguments.
 */
import { join } from 'node:path';
import { LockstepError, tasksOnNode } from '@lockstep/shared';
import { recipeNames } from '@lockstep/models/core';
import { toArguments } from '../../options/advice.ts';
import type { Options } from '../../options/option-table.ts';

export const roles = ['coordinator', 'worker'] as const;
/**
 * The role in the run of all tasks of a Slurm job step. Without a role, all are workers, and the
 * first is the coordinator as well.
 */
type Role = (typeof roles)[number];

export type SlurmTask = ReturnType<typeof taskOf>;

/**
 * Reads from Slurm's variables which task of a job step this process is. Throws `usage` if it is
 * none.
 */
export function taskOf(environment: NodeJS.ProcessEnv, role: Role | undefined) {
  const read = (name: string): string => {
    const value = environment[name];
    if (value === undefined)
      throw new LockstepError(
        'usage',
        `coordinator slurm needs the environment variable ${name}: start it as a Slurm task, with srun (docs/guides/schedulers.md).`,
      );
    return value;
  };
  /** Number of the task in its job step, from 0. */
  const index = Number(read('SLURM_PROCID'));
  return {
    index,
    hasRole: role !== undefined,
    isCoordinator: role !== 'worker' && index === 0,
    isWorker: role !== 'coordinator',
    /** Number of the task among those of its job step on this node, from 0. */
    localIndex: Number(read('SLURM_LOCALID')),
    localTasks: tasksOnNode(Number(read('SLURM_NODEID')), read('SLURM_STEP_TASKS_PER_NODE')),
    hasOwnGpus: bindsGpus(environment),
    /** The GPUs of all tasks of the step on this node; 0 if Slurm does not say. */
    localGpus: Number(environment['SLURM_GPUS_ON_NODE'] ?? 0),
    tasks: Number(read('SLURM_STEP_NUM_TASKS')),
    jobId: Number(read('SLURM_JOB_ID')),
    /**
     * Names of the run's nodes as Slurm writes them, `n[1-4]`. The first has the coordinator, maybe
     * in another step of the job.
     */
    nodes: read(role === undefined ? 'SLURM_STEP_NODELIST' : 'SLURM_JOB_NODELIST'),
  };
}

/**
 * Whether Slurm shows each task only its own GPUs: by `--gpu-bind`, or else by `--gpus-per-task`.
 * Which of these variables says so depends on its version, and on whether sbatch or srun was asked.
 */
function bindsGpus(environment: NodeJS.ProcessEnv): boolean {
  const bindings = environment['SLURM_TRES_BIND'] ?? environment['SLURMD_TRES_BIND'] ?? '';
  const binding = /\bgpu:([^+]*)/.exec(bindings)?.[1];
  if (binding !== undefined) return /per_task|single|map_gpu|mask_gpu/.test(binding);
  return (
    environment['SLURM_GPUS_PER_TASK'] !== undefined ||
    /\bgres[/:]gpu\b/.test(environment['SLURM_TRES_PER_TASK'] ?? '')
  );
}

/**
 * The GPUs that a Slurm task uses: all that it sees, or its part if the tasks of its node see the
 * same ones.
 */
export function gpusOf<T>(
  { localIndex, localTasks, localGpus, hasOwnGpus }: SlurmTask,
  visible: readonly T[],
): readonly T[] {
  // `--gpu-bind=closest` may show a task anything from its share to all GPUs of the node.
  const seesOnlyShare = visible.length * localTasks <= localGpus;
  if (hasOwnGpus || seesOnlyShare || visible.length <= 1) return visible;
  if (visible.length < localTasks)
    throw new LockstepError(
      'gpu-unavailable',
      `${localTasks} tasks on this node see ${visible.length} GPUs: start one task per node, which uses all of the node's GPUs (--ntasks-per-node=1).`,
    );
  const startOf = (index: number): number => Math.floor((index * visible.length) / localTasks);
  return visible.slice(startOf(localIndex), startOf(localIndex + 1));
}

/**
 * Flags of the coordinator in a Slurm job. Those of the user override them. Every task can compute
 * the port, and jobs on one node differ in it.
 */
export function coordinatorDefaults({ hasRole, tasks, jobId }: SlurmTask): string[] {
  const bind = `tcp://0.0.0.0:${20_000 + (jobId % 10_000)}`;
  return toArguments({ workers: hasRole ? undefined : tasks, bind, metricsPort: 0 });
}

type SharedOptions = Pick<
  Options,
  'keys' | 'backend' | 'recipe' | 'logLevel' | 'metricsHost' | 'metricsToken'
> &
  Partial<Pick<Options, 'meshPort' | 'stopTimeout' | 'workerThreads'>>;

/** The worker's command line in a Slurm job. */
export function workerArguments(
  { index }: SlurmTask,
  options: SharedOptions,
  { connect, gpus }: { readonly connect: string; readonly gpus: number },
): string[] {
  const { keys, backend, recipe, logLevel, metricsHost, metricsToken } = options;
  const isBuiltIn = recipe === undefined || recipeNames.includes(recipe.toLowerCase());
  const servesMetrics = /^(0\.0\.0\.0|::)$/.test(metricsHost);
  // `jit` uses only GPUs that are named.
  const namesGpus = gpus === 1 || (gpus > 1 && backend === 'jit');
  return toArguments({
    connect,
    // A restarted task keeps its name.
    name: `task-${index}`,
    logLevel,
    backend,
    // Several GPUs compute as one worker, so that the network carries one copy of the tensors to
    // the node.
    processes: gpus > 1 ? gpus : undefined,
    gpu: namesGpus ? Array.from({ length: gpus }, (_, gpu) => gpu).join() : undefined,
    key: keys === undefined ? undefined : join(keys, 'worker.key'),
    recipe: isBuiltIn ? undefined : recipe,
    ...(servesMetrics && { metricsHost, metricsPort: 0, metricsToken }),
    meshPort: options.meshPort,
    stopTimeout: options.stopTimeout,
    threads: options.workerThreads,
  });
}
