/**
 * Child processes that Linux kills for lack of memory. Their parent sees only SIGKILL, but the
 * kernel counts such kills in their control group.
 */
import { readFileSync, writeFileSync } from 'node:fs';

/** The text of a file of the kernel; empty if this system has none. */
function readKernelFile(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}

/** The kills in this process's control group so far. 0 where the system does not count them. */
export function countMemoryKills(read: (path: string) => string = readKernelFile): number {
  const groups = read('/proc/self/cgroup');
  const [, first] = /^\d+:(?:[^:]*,)?memory(?:,[^:]*)?:(.*)$/m.exec(groups) ?? [];
  const [, unified = ''] = /^0::(.*)$/m.exec(groups) ?? [];
  const [mount, group, file] =
    first === undefined
      ? ['/sys/fs/cgroup', unified, 'memory.events']
      : ['/sys/fs/cgroup/memory', first, 'memory.oom_control'];
  // A container may have its own group at the mount, under the path that the host has for it.
  const text = read(`${mount}${group.replace(/\/$/, '')}/${file}`) || read(`${mount}/${file}`);
  return Number(/^oom_kill (\d+)$/m.exec(text)?.[1] ?? 0);
}

/** The kills that a child's end has explained: each explains one. */
let explained = 0;

/**
 * Begins to watch a child that is being started. The result says, for a child that another process
 * has ended with SIGKILL, whether that was the kernel for lack of memory.
 */
export function watchMemoryKills(count: () => number = countMemoryKills): () => boolean {
  const before = count();
  return () => {
    const known = Math.max(explained, before);
    if (count() <= known) return false;
    explained = known + 1;
    return true;
  };
}

/** Thousandths of the memory limit that count against a child, beyond what it has taken. */
const handicap = 500;

/**
 * Has Linux kill this child before its parent when memory runs out. It would otherwise take the
 * largest process, which is often the only one that could report it and write a checkpoint.
 */
export function killFirst(pid: number | undefined): void {
  const own = readKernelFile('/proc/self/oom_score_adj');
  if (pid === undefined || own === '') return;
  try {
    writeFileSync(`/proc/${pid}/oom_score_adj`, String(Math.min(1000, Number(own) + handicap)));
  } catch {
    // The child has ended already, or a sandbox keeps the kernel's own order.
  }
}
