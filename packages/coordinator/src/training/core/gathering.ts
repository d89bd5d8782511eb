/**
 * A run that waits for workers: at its start for the first `workersWanted`, later while it has
 * fewer than `minWorkers`.
 */
import {
  type Failure,
  fromReason,
  msg,
  option,
  printed,
  toReason,
  type UserMessage,
} from '@lockstep/shared';
import { describe, missingWorkers } from './describe.ts';
import { isElecting, mayBeOverturned, mayFollow, rankGroups } from './election.ts';
import { checkpoint, finish, finishToLeaveGpus } from './end.ts';
import { askToFollow, closeElection } from './membership.ts';
import { notify } from './messages.ts';
import { describeMismatch } from './mismatch.ts';
import { joinTimeoutsForData } from './plan.ts';
import { record } from './reports.ts';
import { expectedWorkers, readyWorkers, type State } from './state.ts';

/**
 * How long a resumed run waits for more workers once it has `minWorkers`. This can be short, since
 * surviving workers try to reconnect twice a second.
 */
const regatherMs = 10_000;

/** Ends the wait for workers if enough are `ready`, or if too few are left to wait for. */
export function startIfComplete(state: State, ready: number): void {
  const { stage, plan } = state;
  const expected = expectedWorkers(state);
  const last = state.givenUp.at(-1);
  if (last !== undefined && Math.max(expected, state.workers.size) < plan.minWorkers) {
    const reason = msg`The run needs ${plan.minWorkers} workers (${option('minWorkers')}, or two for ${option('audit')}), and too few are left. ${fromReason(last)}`;
    failForWorkers(state, { code: last.code, ...toReason(reason) });
  } else if (isElecting(state)) elect(state, ready >= Math.max(expected, plan.minWorkers));
  else if (stage === 'gathering' && ready >= Math.max(expected, plan.minWorkers))
    startTraining(state, describeStart(state));
  else if (stage === 'gathering') regather(state, ready);
  else if (ready >= plan.minWorkers)
    startTraining(state, `Continuing with ${plural(ready, 'worker')}.`);
}

/**
 * Starts a new run with the best group of workers, once the gathering `isComplete` and every worker
 * that can has followed that group. Until then, those that will be refused are warned.
 */
function elect(state: State, isComplete: boolean): void {
  const { plan } = state;
  const [best = [], ...others] = rankGroups(state);
  if (best.length === 0) return;
  const { backend } = best[0]!;
  const followers = others.flat().filter((worker) => mayFollow(state, worker, backend));
  if (isComplete && !mayBeOverturned(state)) {
    for (const worker of followers) askToFollow(state, worker, backend);
    if (followers.length === 0 && (best.length >= plan.minWorkers || plan.allowMixedNumerics)) {
      closeElection(state);
      return startTraining(state, describeStart(state));
    }
  }
  for (const worker of plan.allowMixedNumerics ? [] : others.flat()) {
    if (worker.isWarned || followers.includes(worker)) continue;
    worker.isWarned = true;
    const warning = msg`As things stand, worker ${worker.name} will be refused when training starts. ${describeMismatch(worker, best[0]!, state)}`;
    notify(state, worker, printed(warning));
    record(state, { event: 'workers-differ' }, warning);
  }
}

/** Pauses training, since fewer than `minWorkers` are ready. */
export function waitForWorkers(state: State): void {
  const { plan, cursor, failure } = state;
  // The next worker would get the same samples. Local workers that are starting get their try.
  const isHopeless = state.modelFaultRound === cursor.round && failure?.code === 'recipe-invalid';
  if (isHopeless && state.workers.size === 0 && plan.hasLocalWorkers !== true)
    return failForWorkers(state, failure);
  state.stage = 'starved';
  state.joinDeadlineMs = state.nowMs + plan.joinTimeoutMs;
  record(state, { event: 'waiting' }, describe(state));
}

/**
 * Starts a resumed run without the workers that are missing, soon after it has `minWorkers`; the
 * others may join at any time.
 */
function regather(state: State, ready: number): void {
  if (!state.isResumed || ready < state.plan.minWorkers)
    return void (state.regatherDeadlineMs = undefined);
  state.regatherDeadlineMs ??= state.nowMs + regatherMs;
  if (state.regatherDeadlineMs > state.nowMs) return;
  const missing = plural(expectedWorkers(state) - ready, 'worker');
  startTraining(
    state,
    `Continuing with ${plural(ready, 'worker')}: ${missing} may join at any time.`,
  );
}

/**
 * After `--join-timeout`, starts with the workers that are ready, or ends the run if they are too
 * few. Workers that are still hashing their data get up to `joinTimeoutsForData` timeouts.
 */
export function endWaiting(state: State): void {
  const { plan } = state;
  const reason = msg`Waited for ${missingWorkers(state)} for ${Math.round(plan.joinTimeoutMs / 1000)} s (${option('joinTimeout')}).`;
  if (readyWorkers(state).length >= plan.minWorkers) {
    if (isElecting(state)) closeElection(state);
    return startTraining(state, msg`${reason} Continuing with the workers that are ready.`);
  }
  const coming = [...state.workers.values()].filter((each) => each.isReady || each.readsData);
  state.joinTimeoutsPassed += 1;
  if (coming.length >= plan.minWorkers && state.joinTimeoutsPassed < joinTimeoutsForData)
    state.joinDeadlineMs += plan.joinTimeoutMs;
  else failForWorkers(state, { code: 'workers-missing', ...toReason(reason) });
}

export function failForWorkers(state: State, otherwise: Failure): void {
  if (state.mayLeaveGpus) return finishToLeaveGpus(state, state.failure ?? otherwise);
  checkpoint(state);
  finish(state, { outcome: 'failed', ...(state.failure ?? otherwise) });
}

function startTraining(state: State, reason: UserMessage | string): void {
  state.stage = 'training';
  state.joinTimeoutsPassed = 0;
  record(state, { event: 'training' }, reason);
}

function describeStart(state: State): UserMessage | string {
  const { shardCount } = state.plan.run;
  const ready = readyWorkers(state).length;
  const spares = ready - shardCount;
  const start = `Training with ${plural(ready, 'worker')} and ${plural(shardCount, 'shard')}.`;
  return spares <= 0
    ? start
    : msg`${start} ${spares === 1 ? '1 worker is a hot spare' : `${spares} workers are hot spares`}; ${option({ shards: ready })} would use all.`;
}

function plural(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`;
}
