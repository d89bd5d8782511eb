/**
 * The pools that a script keeps, whose workers outlive a call and a model: a pool serves every model of the
 * same layers, loss and optimizer, with any batch size. Idle pools never keep the script from ending.
 */
import type { Shardings } from './differences.ts';
import type { ScriptPool } from './script-pool.ts';
import type { FitOptions } from './options.ts';
import type { WeightSync } from './weight-sync.ts';

export interface KeptPool {
  /** Equal for the calls that it can serve. */
  readonly key: string;
  readonly options: FitOptions;
  readonly pool: ScriptPool;
  /** The names that the weights have in the pool: those of its first model. */
  readonly weightNames: readonly string[];
  readonly shardings: Shardings;
  /** The trainer whose model the pool has. */
  user: object;
  /** Keeps that model equal to the pool's. Undefined until the workers are ready. */
  sync?: WeightSync;
}

/** Most pools that are kept idle: enough for a GAN, and a bound for a search over layers. */
const mostIdle = 4;
/** After this time idle workers end, which frees their memory and their GPUs. */
const idleMs = 60_000;
/** The same for a pool that keeps the script from ending. */
const foregroundIdleMs = 1000;

/** The pools that no call uses, the one that was used last at the end, with their timers. */
const idle = new Map<KeptPool, NodeJS.Timeout>();
const closing = new Set<Promise<void>>();

/** Ends a pool and its workers. A call that is under way rejects with `reason`. */
export function closePool(kept: KeptPool, reason?: unknown): Promise<void> {
  takeOut(kept);
  const closed = kept.pool.close(reason).finally(() => closing.delete(closed));
  closing.add(closed);
  return closed;
}

function takeOut(kept: KeptPool): void {
  clearTimeout(idle.get(kept));
  idle.delete(kept);
  if (idle.size === 0) process.off('beforeExit', closeIdle);
}

function closeIdle(): void {
  for (const kept of idle.keys()) void closePool(kept);
}

/** Takes an idle pool for a call: one that has the user's model already, if there is one. */
export function acquirePool(key: string, user: object): KeptPool | undefined {
  const fitting = [...idle.keys()].filter((each) => each.key === key && each.pool.isOpen);
  const kept = fitting.find((each) => each.user === user) ?? fitting[0];
  if (kept === undefined) return undefined;
  takeOut(kept);
  kept.pool.setNeeded(true);
  return kept;
}

/** Keeps a pool for a later call. */
export function releasePool(kept: KeptPool): void {
  const { pool } = kept;
  pool.setNeeded(false);
  // A script that computes for longer than that has made its next call before the second timer.
  const close = (): void =>
    void idle.set(
      kept,
      setTimeout(() => void closePool(kept), 100),
    );
  if (idle.size === 0) process.on('beforeExit', closeIdle);
  idle.set(kept, setTimeout(close, pool.isInBackground ? idleMs : foregroundIdleMs).unref());
}

/** Ends the idle pools that a new one of this user replaces, or whose ports it may need. */
export async function makeRoomForPool(user: object): Promise<void> {
  const hasOwnPorts = ({ bind, metricsPort, meshPort, spawn }: FitOptions): boolean =>
    Boolean(bind ?? meshPort) || Boolean(metricsPort) || spawn === false;
  const staying = [...idle.keys()]
    .filter((each) => each.user !== user && !hasOwnPorts(each.options) && each.pool.isOpen)
    .slice(1 - mostIdle);
  for (const kept of idle.keys()) if (!staying.includes(kept)) void closePool(kept);
  await Promise.all(closing);
}
