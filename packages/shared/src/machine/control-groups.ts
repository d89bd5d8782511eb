/**
 * The limits that Linux's control groups, v1 and v2, set for this process. A limit holds for all
 * groups below its own: Slurm sets it on the job, and systemd on a user's slice. Node reads only the
 * process's own group.
 */
import { readFileSync } from 'node:fs';

export type ReadFile = (path: string) => string;

/** The text of a file of the kernel; empty if this system has none. */
export function readKernelFile(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}

export interface ControlGroups {
  readonly version: 1 | 2;
  /**
   * The directories of this process's group and of all above it. Some may be missing: a container
   * may have its own group at the mount, and yet see the path that the host has for it.
   */
  readonly directories: readonly string[];
}

export function findControlGroups(
  controller: 'memory' | 'cpu' | 'pids',
  read: ReadFile,
): ControlGroups {
  const lines = [...read('/proc/self/cgroup').matchAll(/^\d+:([^:\n]*):(.*)$/gm)];
  const inV1 = lines.find(([, controllers]) => controllers!.split(',').includes(controller));
  const path = (inV1 ?? lines.find(([, controllers]) => controllers === ''))?.[2] ?? '';
  const mount = inV1 === undefined ? '/sys/fs/cgroup' : `/sys/fs/cgroup/${controller}`;
  const names = path.split('/').filter((name) => name !== '');
  const below = names.map((_, up) => [mount, ...names.slice(0, names.length - up)].join('/'));
  return { version: inV1 === undefined ? 2 : 1, directories: [...below, mount] };
}

/** The smallest of these numbers that is a limit: the kernel writes `max` or -1 for none. */
const tightest = (limits: readonly number[]): number =>
  Math.min(...limits.filter((limit) => limit > 0));

/** Infinity, or more than the machine has, if there is no limit. */
export function memoryLimitBytes(read: ReadFile = readKernelFile): number {
  const { version, directories } = findControlGroups('memory', read);
  const files = version === 1 ? ['memory.limit_in_bytes'] : ['memory.max', 'memory.high'];
  return tightest(
    directories.flatMap((directory) => files.map((file) => Number(read(`${directory}/${file}`)))),
  );
}

/** The quota of processor time, in cores; a part of a core counts as one. Infinity without a quota. */
export function cpuQuotaCores(read: ReadFile = readKernelFile): number {
  const { version, directories } = findControlGroups('cpu', read);
  return tightest(
    directories.map((directory) => {
      const [quota, period] =
        version === 1
          ? ['quota', 'period'].map((name) => read(`${directory}/cpu.cfs_${name}_us`))
          : read(`${directory}/cpu.max`).split(' ');
      return Math.ceil(Number(quota) / Number(period));
    }),
  );
}
