/**
 * Handing out rounds ahead: one message tells a worker its shards for many rounds. Replicas run
 * those rounds by themselves (`loan.ts`). In a star, each round needs new weights, which a START in
 * the worker's mailbox announces. While it waits, the worker computes what does not depend on them.
 *
 * In a star this is only a forecast. Each round is still assigned when it begins, and if a worker's
 * shards differ from the forecast, it gets a new WORK that replaces it. So this file needs no
 * special rules for workers that die, freeze or join.
 */
import { maximumRoundsAhead, msg, option, type UserMessage } from '@lockstep/shared';
import { changesRateAfter } from '../../options/changes.ts';
import {
  advance,
  type Cursor,
  firstEvaluation,
  isDue,
  isGridDue,
  isStepBoundary,
} from './cursor.ts';
import type { HandedOut, State, Worker } from './state.ts';

/** Whether training pauses after the step of this cursor, since the coordinator needs the model. */
export function pausesAfterStep(state: State, cursor: Cursor): boolean {
  const { plan, idleAtStep, replaySteps } = state;
  const after: Cursor = { ...cursor, step: cursor.step + 1, phase: 0, repetition: 0 };
  return (
    after.step === idleAtStep ||
    replaySteps.has(after.step) ||
    isDue(plan, after, plan.checkpointEverySteps) ||
    changesRateAfter(plan.changes, after.step) ||
    isGridDue(plan, after) ||
    firstEvaluation(plan, after) !== undefined
  );
}

/** The rounds that follow the one at `cursor` before training pauses, and at most `limit`. */
export function roundsAfter(state: State, cursor: Cursor, limit = Infinity): Cursor[] {
  const rounds: Cursor[] = [];
  for (let last = cursor; rounds.length < Math.min(limit, maximumRoundsAhead);) {
    const next = advance(state.plan, last);
    if (isStepBoundary(state.plan, next) && pausesAfterStep(state, last)) break;
    rounds.push((last = next));
  }
  return rounds;
}

/** Why a worker of a star needs a WORK for each round. Undefined if it does not. */
function whyNotAhead({ plan }: State, { hasMailbox }: Worker): UserMessage | undefined {
  if (plan.auditRate > 0) return msg`${option('audit')} moves shards among the workers`;
  return hasMailbox
    ? undefined
    : msg`only workers on the coordinator's own Linux host, without ${option({ carrier: 'inline' })}, can be told through shared memory`;
}

/**
 * Records that a worker of a star gets these shards, and returns how to tell it: by a START if they
 * are exactly the shards that it expects, or else by a WORK, which may list rounds `ahead`.
 * `isCopy` means that it repeats another worker's shards, which it is unlikely to get again.
 */
export function handOut(
  state: State,
  worker: Worker,
  shards: readonly number[],
  isCopy: boolean,
): { readonly isHandedOut?: true; readonly ahead?: readonly Cursor[] } {
  const { cursor, task } = state;
  const { handedOut } = worker;
  const isRound = task!.kind === 'gradient';
  if (isRound && handedOut !== undefined && isExpected(handedOut, cursor, shards)) {
    handedOut.round += 1;
    return { isHandedOut: true };
  }
  worker.handedOut = undefined;
  if (!isRound || isCopy || whyNotAhead(state, worker) !== undefined) return {};
  const ahead = roundsAfter(state, cursor);
  worker.handedOut = { shards, round: cursor.round + 1, endRound: cursor.round + 1 + ahead.length };
  return { ahead };
}

function isExpected(handedOut: HandedOut, { round }: Cursor, shards: readonly number[]): boolean {
  return (
    round === handedOut.round &&
    round < handedOut.endRound &&
    shards.join() === handedOut.shards.join()
  );
}

/** Describes for the log how the workers of a star learn of their rounds. */
export function describeHandingOut(state: State, workers: readonly Worker[]): UserMessage | string {
  const why = workers
    .map((worker) => whyNotAhead(state, worker))
    .find((each) => each !== undefined);
  return why === undefined
    ? 'Rounds are handed out ahead, and shared memory announces gradients and weights.'
    : msg`Each round takes a message over ZeroMQ, since ${why}.`;
}
