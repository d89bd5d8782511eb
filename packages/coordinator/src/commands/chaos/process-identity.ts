/** Identifies processes by ID and start time, since IDs are used again. Reads /proc: Linux only. */
import { readFile } from 'node:fs/promises';

export interface ProcessIdentity {
  readonly pid: number;
  readonly parent: number;
  /** When the process started, in clock ticks since the machine started. */
  readonly startedTicks: number;
}

/** Clock ticks in a second, as /proc counts them on every architecture. */
const ticksPerSecond = 100;

/** The running process with this ID. Undefined if there is none, or it is a zombie. */
export async function identityOf(pid: number): Promise<ProcessIdentity | undefined> {
  const text = await readFile(`/proc/${pid}/stat`, 'utf8').catch(() => '');
  // The name, in parentheses, may contain anything.
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
  const state = fields[0];
  const parent = Number(fields[1]);
  const startedTicks = Number(fields[19]);
  if (state === 'Z' || state === 'X' || !Number.isInteger(startedTicks)) return undefined;
  return { pid, parent, startedTicks };
}

export async function startTimeMs({ startedTicks }: ProcessIdentity): Promise<number> {
  const uptimeSeconds = Number((await readFile('/proc/uptime', 'utf8')).split(' ')[0]);
  return Date.now() - (uptimeSeconds - startedTicks / ticksPerSecond) * 1000;
}

/** Sends a signal to a process. Resolves with false if the process has ended. */
export async function signalProcess(
  { pid, startedTicks }: ProcessIdentity,
  signal: NodeJS.Signals,
): Promise<boolean> {
  if ((await identityOf(pid))?.startedTicks !== startedTicks) return false;
  try {
    process.kill(pid, signal);
    return true;
  } catch {
    return false;
  }
}
