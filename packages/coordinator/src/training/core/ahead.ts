/**
 * Rounds that are handed out ahead: one message tells a worker its shards of many rounds. Replicas
 * go through them by themselves (`loan.ts`). In a star each waits for new weights, which a START in
 * the worker's mailbox announces, and the worker meanwhile does what needs none of them.
 *
 * In a star this promises nothing. Each round is assigned when it begins, as if none had been
 * handed out, and a worker whose shards turn out otherwise gets a WORK, which replaces what it was
 * told. So workers that die, freeze or join need no rules of their own here.
 */
import { maximumRoundsAhead, msg, option, type UserMessage } from '@lockstep/shared';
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
export function pausesAfterStep({ plan, restStep }: State, cursor: Cursor): boolean {
  const after: Cursor = { ...cursor, step: cursor.step + 1, phase: 0, repetition: 0 };
  return (
    after.step === restStep ||
    isDue(plan, after, plan.checkpointEverySteps) ||
    isGridDue(plan, after) ||
    firstEvaluation(plan, after) !== undefined
  );
}

/** The rounds that follow the one at `cursor` before training pauses, and at most `limit`. */
export function roundsAfter(state: State, cursor: Cursor, limit = Infinity): Cursor[] {
  const rounds: Cursor[] = [];
  for (let last = cursor; rounds.length < Math.min(limit, maximumRoundsAhead);) {
    const next = advance(state.plan, last);
    if (isStepBoundary(next) && pausesAfterStep(state, last)) break;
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
 * Notes that a worker of a star gets these shards of the task under way, and returns how it is
 * told: by a START if it expects just them, or by a WORK, perhaps with rounds `ahead`. `isCopy`:
 * they are another worker's, which it will hardly get again.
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

/** A sentence for people on how these workers of a star are told of their rounds. */
export function describeHandingOut(state: State, workers: readonly Worker[]): UserMessage | string {
  const why = workers
    .map((worker) => whyNotAhead(state, worker))
    .find((each) => each !== undefined);
  return why === undefined
    ? 'Rounds are handed out ahead, and shared memory announces gradients and weights.'
    : msg`Each round takes a message over ZeroMQ, since ${why}.`;
}
