/**
 * When shards move from slower workers to faster ones. A move has a cost: work that was begun ahead
 * is lost, and a worker may have to compile. So shards stay until the time that a move would have
 * saved adds up to that cost. Noise then moves nothing, and waiting loses at most what a move costs.
 */
import { shardQuotas } from '@lockstep/shared';
import { median } from './pace.ts';
import type { State, Worker } from './state.ts';

/** What a move is taken to cost if nobody had to compile after the last one. */
const leastMoveMs = 100;
/** A move must shorten every round by this share, or the saved time is counted from zero again. */
const leastGain = 0.05;

/** Call it once for each round of these workers. `kind`: as for `learn`. */
export function rebalance(state: State, workers: readonly Worker[], kind: number): void {
  const { shardCount } = state.plan.run;
  const times = state.pace.get(kind) ?? [];
  // With as many workers as shards, each has one whatever its speed.
  if (workers.length < 2 || workers.length === shardCount || times.length === 0) return;
  const paces = workers.map(({ pace }) => pace);
  /** The length of a round whose shards are dealt by this slowness, in usual times of a shard. */
  const predictRound = (slowness: readonly number[]): number =>
    Math.max(...shardQuotas(shardCount, slowness).map((count, at) => count * paces[at]!.measured));
  const present = predictRound(paces.map(({ slowness }) => slowness));
  const gain = present - predictRound(paces.map(({ measured }) => measured));
  state.imbalanceMs = gain > leastGain * present ? state.imbalanceMs + gain * median(times) : 0;
  if (state.imbalanceMs < Math.max(leastMoveMs, ...paces.map(({ compileMs }) => compileMs))) return;
  state.imbalanceMs = 0;
  for (const pace of paces) Object.assign(pace, { slowness: pace.measured, compileMs: 0 });
}
