/**
 * Moves shards from slower workers to faster ones. A move has a cost: work that was begun ahead is
 * lost, and a worker may have to recompile. So shards stay until the time lost to the imbalance
 * adds up to that cost. Noisy timings then cause no moves, and the delay never wastes more than one
 * move costs.
 */
import { median, shardQuotas } from '@lockstep/shared';
import type { State, Worker } from './state.ts';

/** The assumed cost of a move, if no worker had to compile after the previous one. */
const leastMoveMs = 100;
/** A move must shorten every round by this share, or the saved time is counted from zero again. */
const leastGain = 0.05;

/** Call this once in each round. `kind` is the key of the round's timings in `state.pace`. */
export function rebalance(state: State, workers: readonly Worker[], kind: number): void {
  const { shardCount } = state.plan.run;
  const times = state.pace.get(kind) ?? [];
  // With as many workers as shards, each has one whatever its speed.
  if (workers.length < 2 || workers.length === shardCount || times.length === 0) return;
  const paces = workers.map(({ pace }) => pace);
  /**
   * Predicts a round's duration if shards are assigned by these slowness values. The unit is the
   * usual time for one shard.
   */
  const predictRound = (slowness: readonly number[]): number =>
    Math.max(...shardQuotas(shardCount, slowness).map((count, at) => count * paces[at]!.measured));
  const present = predictRound(paces.map(({ slowness }) => slowness));
  const gain = present - predictRound(paces.map(({ measured }) => measured));
  state.imbalanceMs = gain > leastGain * present ? state.imbalanceMs + gain * median(times) : 0;
  if (state.imbalanceMs < Math.max(leastMoveMs, ...paces.map(({ compileMs }) => compileMs))) return;
  state.imbalanceMs = 0;
  for (const pace of paces) Object.assign(pace, { slowness: pace.measured, compileMs: 0 });
}
