/**
 * Linux's limits on processes, which count threads too. Node and libzmq abort or hang when they
 * cannot start one, and name no limit.
 */
import { readdirSync } from 'node:fs';
import { findControlGroups, type ReadFile, readKernelFile } from './control-groups.ts';

/** Names the limit that leaves no room for so many more threads, if there is one. */
export function findProcessLimit(
  threads: number,
  read: ReadFile = readKernelFile,
  list: (directory: string) => readonly string[] = readdirSync,
): string | undefined {
  const numberIn = (file: string, pattern: RegExp): number => Number(pattern.exec(read(file))?.[1]);
  const userOf = (pid: string): number => numberIn(`/proc/${pid}/status`, /^Uid:\s+(\d+)/m);
  const limit = numberIn('/proc/self/limits', /^Max processes +(\d+)/m);
  const user = userOf('self');
  const ofAllUsers = numberIn('/proc/loadavg', /\/(\d+)/);
  // The limit does not hold for root. Counting takes long on a large machine, and is rarely needed.
  if (user > 0 && ofAllUsers + threads > limit) {
    const used = list('/proc')
      .filter((name) => /^\d+$/.test(name) && userOf(name) === user)
      .reduce((sum, pid) => sum + (numberIn(`/proc/${pid}/status`, /^Threads:\s+(\d+)/m) || 0), 0);
    if (used + threads > limit)
      return `this user's limit of ${limit} processes and threads (ulimit -u)`;
  }
  for (const directory of findControlGroups('pids', read).directories) {
    const most = numberIn(`${directory}/pids.max`, /(\d+)/);
    if (numberIn(`${directory}/pids.current`, /(\d+)/) + threads > most)
      return `the container's or service's limit of ${most} processes and threads (--pids-limit, TasksMax)`;
  }
  return undefined;
}
