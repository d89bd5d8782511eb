/**
 * Tracks how long workers take for a shard of each kind of work. That decides how many shards each
 * gets, and when an answer is late.
 *
 * A late WORK is also given to an idle worker (speculative execution). The first answer counts,
 * since both have the same bits. The whole WORK is copied, so no answer ever counts in part. The
 * late worker gets new work once it has answered.
 */
import { median, type PeerId } from '@lockstep/shared';
import { mayCompute } from './audit.ts';
import { canReturn } from './replicas.ts';
import { noteLate } from './quarantine.ts';
import {
  isIdle,
  type Pace,
  readyWorkers,
  shardsOwed,
  type State,
  type Worker,
  type WorkerPace,
} from './state.ts';

const timesKept = 64;
const timesNeeded = 4;
/**
 * The number of recent timings from which a worker's slowness is estimated. It is small, so that a
 * slow worker gets fewer shards before it would be quarantined.
 */
const slownessKept = 5;
const slownessNeeded = 3;

/**
 * Shortest time after which a worker's answer is late: until then, waiting costs less than
 * computing its shards twice.
 */
const floorMs = 50;
/**
 * An answer is late after twice the median time, or after the median plus six median absolute
 * deviations, whichever is longer.
 */
const minFactor = 2;
const deviations = 6;

/**
 * The time after which a WORK with this many shards is late. Undefined while there are too few
 * timings.
 */
export function lateAfterMs(pace: Pace, kind: number, shards: number): number | undefined {
  const times = pace.get(kind) ?? [];
  if (times.length < timesNeeded) return undefined;
  const usual = median(times);
  const deviation = median(times.map((time) => Math.abs(time - usual)));
  return Math.max(floorMs, shards * Math.max(minFactor * usual, usual + deviations * deviation));
}

interface TimedAnswer {
  readonly kind: number;
  readonly msPerShard: number;
  readonly counts: boolean;
  readonly compileSeconds?: number | undefined;
}

/**
 * Updates a worker's slowness from an answer and, if the answer counts, the usual time for a shard.
 * An answer that included compiling is used for neither.
 */
export function learn(
  pace: Pace,
  worker: WorkerPace,
  { kind, msPerShard, counts, compileSeconds }: TimedAnswer,
): void {
  if (compileSeconds !== undefined) return void (worker.compileMs += 1000 * compileSeconds);
  const times = pace.get(kind) ?? [];
  pace.set(kind, times);
  if (counts) keep(times, msPerShard, timesKept);
  const usual = times.length < timesNeeded ? 0 : median(times);
  if (usual === 0) return;
  keep(worker.recent, msPerShard / usual, slownessKept);
  if (worker.recent.length >= slownessNeeded) worker.measured = median(worker.recent);
}

function keep(values: number[], value: number, bound: number): void {
  values.push(value);
  if (values.length > bound) values.shift();
}

/**
 * The idle workers that may compute these shards. Quarantined ones are used if there are no others,
 * so a quarantine never stalls a run.
 */
export function idleWorkers(state: State, shards: readonly number[] = []): Worker[] {
  const idle = readyWorkers(state).filter(
    (worker) => isIdle(worker) && isAble(state, shards, worker),
  );
  const trusted = idle.filter((worker) => worker.reliability.quarantinedUntilMs <= state.nowMs);
  return trusted.length > 0 ? trusted : idle;
}

function isAble(state: State, shards: readonly number[], worker: Worker): boolean {
  return state.task?.kind === 'return'
    ? canReturn(state, worker)
    : mayCompute(state, shards, worker);
}

/** Whether any worker but `except` computes these shards, which are those of one WORK. */
export function isOwed(state: State, shards: readonly number[], except?: PeerId): boolean {
  return [...state.workers.values()].some(
    (worker) => worker.peer !== except && shardsOwed(worker)[0] === shards[0],
  );
}

/**
 * The shards in flight, sorted by when they become late. Empty with mixed numerics, where late
 * shards are never copied.
 */
function owedShards({
  task,
  stage,
  plan,
  workers,
}: State): { readonly shards: readonly number[]; readonly lateMs: number }[] {
  const lateAfter = task?.lateAfterMs;
  if (stage !== 'training' || plan.allowMixedNumerics || lateAfter === undefined) return [];
  const owed = new Map<number, { shards: readonly number[]; sinceMs: number; copies: number }>();
  for (const { work } of workers.values()) {
    if (work === undefined || work.shards.length === 0) continue;
    const { shards } = work;
    const { sinceMs, copies } = owed.get(shards[0]!) ?? { sinceMs: 0, copies: -1 };
    owed.set(shards[0]!, { shards, sinceMs: Math.max(sinceMs, work.sinceMs), copies: copies + 1 });
  }
  // If even copies are late, the machines may be overloaded: each further copy is made after twice
  // as long.
  return [...owed.values()]
    .map(({ shards, sinceMs, copies }) => ({ shards, lateMs: sinceMs + lateAfter * 2 ** copies }))
    .toSorted((a, b) => a.lateMs - b.lateMs);
}

export function lateShards(state: State): (readonly number[])[] {
  return owedShards(state).flatMap(({ shards, lateMs }) => (lateMs <= state.nowMs ? [shards] : []));
}

/** The next time at which shards become late that an idle worker could take over. */
export function nextLateMs(state: State): number | undefined {
  const idle = readyWorkers(state).filter(isIdle);
  if (idle.length === 0) return undefined;
  return owedShards(state).find(({ shards }) =>
    idle.some((worker) => isAble(state, shards, worker)),
  )?.lateMs;
}

/**
 * Cancels the work of others on the shards that `winner` has answered first. Those that were asked
 * earlier are late.
 */
export function supersede(state: State, winner: Worker): void {
  const won = winner.work!;
  for (const worker of state.workers.values()) {
    const { work } = worker;
    if (worker === winner || work === undefined || work.shards[0] !== won.shards[0]) continue;
    work.shards = [];
    if (work.id < won.id) noteLate(state, worker, work.sinceMs, 'others computed its shards first');
  }
}
