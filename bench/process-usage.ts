/**
 * Processor time and memory of processes, from /proc. Undefined where there is no /proc (outside
 * Linux).
 */
import { readFile } from 'node:fs/promises';

/**
 * Clock ticks in a second, the unit in which /proc gives processor times: USER_HZ, 100 on every
 * Linux that Node runs on.
 */
const ticksPerSecond = 100;

/** Seconds of processor time, user and system, of these processes so far. */
export async function processorSeconds(pids: readonly number[]): Promise<number | undefined> {
  const each = await Promise.all(pids.map((pid) => ticksOf(pid)));
  if (each.some((ticks) => ticks === undefined)) return undefined;
  return each.reduce((sum: number, ticks) => sum + ticks!, 0) / ticksPerSecond;
}

/** Seconds of processor time of a process's main thread alone. */
export async function mainThreadSeconds(pid: number): Promise<number | undefined> {
  const ticks = await ticksOf(`${pid}/task/${pid}`);
  return ticks && ticks / ticksPerSecond;
}

/**
 * Seconds of processor time of this process's children that have ended, with the children that they
 * waited for.
 */
export async function endedChildrenSeconds(): Promise<number> {
  return ((await ticksOf('self', 16)) ?? NaN) / ticksPerSecond;
}

/** Adds the user time in a field of proc(5)'s `stat`, and the system time in the next. */
async function ticksOf(pid: number | string, field = 14): Promise<number | undefined> {
  const text = await readFile(`/proc/${pid}/stat`, 'utf8').catch(() => undefined);
  // The state, which follows the name in brackets, is field 3.
  const fields = text?.slice(text.lastIndexOf(')') + 2).split(' ');
  return fields === undefined ? undefined : Number(fields[field - 3]) + Number(fields[field - 2]);
}

/** Bytes of memory that a process holds now (resident), and the most that it ever held. */
export async function memoryBytes(pid: number): Promise<{ now: number; peak: number } | undefined> {
  const text = await readFile(`/proc/${pid}/status`, 'utf8').catch(() => undefined);
  const field = (name: string): number =>
    1024 * Number(new RegExp(`^${name}:\\s+(\\d+) kB$`, 'm').exec(text!)?.[1]);
  return text === undefined ? undefined : { now: field('VmRSS'), peak: field('VmHWM') };
}

/** The processes that the main thread of a process has started. */
export async function childrenOf(pid: number): Promise<number[]> {
  const text = await readFile(`/proc/${pid}/task/${pid}/children`, 'utf8');
  return text.split(' ').filter(Boolean).map(Number);
}

/** The only child of a process. */
export async function childOf(pid: number): Promise<number> {
  return (await childrenOf(pid))[0]!;
}
