/** The faults of `coordinator chaos`: drawn from a seed, then injected into the run's workers. */
import { sequence } from '@lockstep/shared';
import type { LiveRun } from './live-run.ts';
import { type ProcessIdentity, signalProcess } from './process-identity.ts';

/**
 * The longest time for which each fault stops a worker's process. A `stop` outlasts heartbeats, so
 * that the worker may be lost.
 */
const longestMs = { kill: 0, stop: 10_000, delay: 1000 } as const;
export type FaultKind = keyof typeof longestMs;
const kinds = Object.keys(longestMs) as FaultKind[];

export interface Fault {
  readonly kind: FaultKind;
  /** Time of the fault, counted from the first moment at which there may be one. */
  readonly atMs: number;
  /** How long the worker's process is stopped; 0 for a kill. */
  readonly forMs: number;
  /** Random number that chooses the worker for the fault. */
  readonly draw: number;
}

interface Rates {
  readonly seed: number;
  readonly durationMs: number;
  /** Average time between two faults of a kind; 0: none of that kind. */
  readonly everyMs: Readonly<Record<FaultKind, number>>;
}

/** The stream of random numbers for faults. Training uses others. */
const stream = 0x7000;

/**
 * Draws the faults of a seed, in order of time. Every stopped worker continues within `durationMs`.
 */
export function drawFaults({ seed, durationMs, everyMs }: Rates): Fault[] {
  const faults = kinds.flatMap((kind, index) => {
    const next = sequence(seed, stream, index, 0);
    const share = (): number => next() / 2 ** 32;
    const drawn: Fault[] = [];
    if (everyMs[kind] === 0) return drawn;
    for (
      let atMs = everyMs[kind] * share();
      atMs < durationMs;
      atMs += everyMs[kind] * (0.5 + share())
    )
      drawn.push({
        kind,
        atMs,
        forMs: Math.min(longestMs[kind] * share(), durationMs - atMs),
        draw: next(),
      });
    return drawn;
  });
  return faults.toSorted((a, b) => a.atMs - b.atMs);
}

export function createFaultInjector(run: LiveRun, logLine: (sentence: string) => void) {
  const injected = { kill: 0, stop: 0, delay: 0 };
  const stopped = new Map<ProcessIdentity, NodeJS.Timeout>();
  const isStopped = (pid: number): boolean => [...stopped.keys()].some((each) => each.pid === pid);
  const release = async (worker: ProcessIdentity): Promise<void> => {
    clearTimeout(stopped.get(worker));
    stopped.delete(worker);
    await signalProcess(worker, 'SIGCONT');
  };
  return {
    /** Number of faults so far, by kind. */
    injected,
    /** Kills or stops a worker, if there is one. */
    async inject({ kind, forMs, draw }: Fault): Promise<void> {
      const isKill = kind === 'kill';
      const workers = (await run.workers()).filter(({ pid }) => isKill || !isStopped(pid));
      const worker = workers[draw % workers.length];
      if (worker === undefined || !(await signalProcess(worker, isKill ? 'SIGKILL' : 'SIGSTOP')))
        return;
      injected[kind] += 1;
      logLine(
        `${kind} ${worker.name} (process ${worker.pid})${isKill ? '' : ` for ${(forMs / 1000).toFixed(1)} s`}`,
      );
      const timer = isKill ? undefined : setTimeout(() => void release(worker), forMs);
      if (timer !== undefined) stopped.set(worker, timer);
    },
    /** Continues all workers that are still stopped. */
    release: () => Promise.all([...stopped.keys()].map(release)),
  };
}
