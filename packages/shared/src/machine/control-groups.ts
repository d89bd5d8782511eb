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

/** The files of a group's memory by version, and the lines of `memory.stat` that count caches. */
const memoryFiles = {
  1: {
    limits: ['memory.limit_in_bytes'],
    usage: 'memory.usage_in_bytes',
    caches: ['total_active_file', 'total_inactive_file'],
  },
  2: {
    limits: ['memory.max', 'memory.high'],
    usage: 'memory.current',
    caches: ['active_file', 'inactive_file', 'slab_reclaimable'],
  },
};

/** The limit of each group, and what it uses without the caches, which the kernel frees on demand. */
function readMemory(read: ReadFile): { limit: number; used: number }[] {
  const { version, directories } = findControlGroups('memory', read);
  const { limits, usage, caches } = memoryFiles[version];
  return directories.map((directory) => {
    const bytesIn = (file: string): number => Number(read(`${directory}/${file}`));
    const statistics = read(`${directory}/memory.stat`);
    const bytesOf = (name: string): number =>
      Number(new RegExp(`^${name} (\\d+)$`, 'm').exec(statistics)?.[1] ?? 0);
    return {
      // Version 1 also names the limit of the groups above, which a container cannot see.
      limit: tightest([...limits.map(bytesIn), bytesOf('hierarchical_memory_limit')]),
      used: caches.reduce((rest, name) => rest - bytesOf(name), bytesIn(usage)),
    };
  });
}

/** Infinity, or more than the machine has, if there is no limit. */
export function memoryLimitBytes(read: ReadFile = readKernelFile): number {
  return Math.min(...readMemory(read).map(({ limit }) => limit));
}

/** What may still be allocated before a group reaches its limit. */
export function memoryHeadroomBytes(read: ReadFile = readKernelFile): number {
  return Math.max(0, Math.min(...readMemory(read).map(({ limit, used }) => limit - used)));
}

/** The cores in this process's affinity mask, which may also name some that are offline. */
export function countAllowedCores(read: ReadFile = readKernelFile): number {
  const allowed = /^Cpus_allowed_list:(.*)$/m.exec(read('/proc/self/status'))?.[1] ?? '';
  const online = new Set(parseCores(read('/sys/devices/system/cpu/online')));
  return parseCores(allowed).filter((core) => online.has(core)).length;
}

/** The numbers in a list in Linux's format: `0-3,8`. */
export function parseCores(list: string): number[] {
  return (list.match(/[\d-]+/g) ?? []).flatMap((range) => {
    const [first, last = first] = range.split('-').map(Number);
    return Array.from({ length: last! - first! + 1 }, (_, index) => first! + index);
  });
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
