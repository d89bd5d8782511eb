/**
 * The runs of a script, whose workers outlive a call and a model: a run serves every model of the
 * same layers, loss and optimizer, with any batch size. Idle runs never keep the script from ending.
 */
import type { Sharding } from './differences.ts';
import type { DrivenRun } from './driven-run.ts';
import type { FitOptions } from './options.ts';
import type { WeightSync } from './weight-sync.ts';

export interface PooledRun {
  /** Equal for the calls that it can serve. */
  readonly key: string;
  readonly options: FitOptions;
  readonly run: DrivenRun;
  /** The names that the weights have in the run: those of its first model. */
  readonly weightNames: readonly string[];
  /** By batch size. */
  readonly shardings: Map<number, Sharding>;
  /** The trainer whose model the run has. */
  user: object;
  /** Keeps that model equal to the run's. Undefined until the workers are ready. */
  sync?: WeightSync;
}

/** Most runs that are kept idle: enough for a GAN, and a bound for a search over layers. */
const mostIdle = 4;
/** After this time idle workers end, which frees their memory and their GPUs. */
const idleMs = 60_000;
/** The same for a run that keeps the script from ending. */
const foregroundIdleMs = 1000;

/** The runs that no call uses, the one that was used last at the end, with their timers. */
const idle = new Map<PooledRun, NodeJS.Timeout>();
const closing = new Set<Promise<void>>();

/** Ends a run and its workers. A call that is under way rejects with `reason`. */
export function closeRun(pooled: PooledRun, reason?: unknown): Promise<void> {
  takeOut(pooled);
  const closed = pooled.run.close(reason).finally(() => closing.delete(closed));
  closing.add(closed);
  return closed;
}

function takeOut(pooled: PooledRun): void {
  clearTimeout(idle.get(pooled));
  idle.delete(pooled);
  if (idle.size === 0) process.off('beforeExit', closeIdle);
}

function closeIdle(): void {
  for (const pooled of idle.keys()) void closeRun(pooled);
}

/** Takes an idle run for a call: one that has the user's model already, if there is one. */
export function acquireRun(key: string, user: object): PooledRun | undefined {
  const fitting = [...idle.keys()].filter((each) => each.key === key && each.run.isAlive());
  const pooled = fitting.find((each) => each.user === user) ?? fitting[0];
  if (pooled === undefined) return undefined;
  takeOut(pooled);
  pooled.run.setNeeded(true);
  return pooled;
}

/** Keeps a run for a later call. */
export function releaseRun(pooled: PooledRun): void {
  const { run } = pooled;
  run.setNeeded(false);
  // A script that computes for longer than that has made its next call before the second timer.
  const close = (): void =>
    void idle.set(
      pooled,
      setTimeout(() => void closeRun(pooled), 100),
    );
  if (idle.size === 0) process.on('beforeExit', closeIdle);
  idle.set(pooled, setTimeout(close, run.isInBackground ? idleMs : foregroundIdleMs).unref());
}

/** Ends the idle runs that a new one of this user replaces, or whose ports it may need. */
export async function makeRoomForRun(user: object): Promise<void> {
  const hasOwnPorts = ({ bind, metricsPort, meshPort, spawn }: FitOptions): boolean =>
    Boolean(bind ?? meshPort) || Boolean(metricsPort) || spawn === false;
  const kept = [...idle.keys()]
    .filter((each) => each.user !== user && !hasOwnPorts(each.options) && each.run.isAlive())
    .slice(1 - mostIdle);
  for (const pooled of idle.keys()) if (!kept.includes(pooled)) void closeRun(pooled);
  await Promise.all(closing);
}
