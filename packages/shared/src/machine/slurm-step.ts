/** What Slurm's variables say about the tasks of a job step. Pure. */

/** Reads the number of tasks on a node from `counts` as Slurm writes them: `8(x2),4`. */
export function tasksOnNode(node: number, counts: string): number {
  const each = counts.split(',').flatMap((part) => {
    const [, count, times = 1] = /^(\d+)(?:\(x(\d+)\))?$/.exec(part) ?? [];
    return Array.from({ length: Number(times) }, () => Number(count));
  });
  return each[node] ?? 1;
}

export interface NodeShare {
  /** The tasks of the step on this node, which share the job's memory there. */
  readonly tasks: number;
  /** The cores that are this task's own. */
  readonly cores: number;
}

/**
 * This task's share of its node. `usableCores` are the task's own if Slurm binds tasks to cores, and
 * else those of all. Undefined outside a step of several tasks: a single task may be a shell, in which
 * somebody starts any number of processes.
 */
export function findNodeShare(
  environment: NodeJS.ProcessEnv,
  usableCores: number,
): NodeShare | undefined {
  const read = (name: string): number | undefined => Number(environment[name]) || undefined;
  const counts = environment['SLURM_STEP_TASKS_PER_NODE'];
  if (counts === undefined || (read('SLURM_STEP_NUM_TASKS') ?? 1) === 1) return undefined;
  const tasks = tasksOnNode(read('SLURM_NODEID') ?? 0, counts) || 1;
  const granted =
    read('SLURM_CPUS_PER_TASK') ?? (read('SLURM_CPUS_ON_NODE') ?? usableCores) / tasks;
  return { tasks, cores: Math.min(granted, usableCores) };
}
