/**
 * A loan: workers keep replicas of the model, add up their gradients among themselves, and each
 * applies the same update. The coordinator hands out rounds ahead, and commits one when every
 * member has reported it. Its own copy stays as it was lent, until `loan-end.ts`.
 */
import {
  assignShards,
  leastSharedSegmentBytes,
  modelSegmentsUnderWay,
  type RoundReport,
} from '@lockstep/shared';
import { changesRateAfter } from '../../options/changes.ts';
import { pausesAfterStep, roundsAfter } from './ahead.ts';
import { advance, type Cursor, isStepBoundary } from './cursor.ts';
import type { Event } from './events.ts';
import { wantedMembers } from './lending.ts';
import { learn } from './pace.ts';
import { canAllConnect, hasFailedProbe } from './probes.ts';
import { noteInTime, noteLate } from './quarantine.ts';
import { rebalance } from './rebalance.ts';
import { advanceRound, countUpdate } from './rounds.ts';
import { findDifference } from './replicas.ts';
import { isLate, judgeLinks, linkSeconds, predictComputeMs } from './slow-links.ts';
import type { Difference, Loan, State, Worker } from './state.ts';

/**
 * Rounds are handed out until this many are uncommitted, so that no member has to wait for its
 * samples. All rounds of the last message count as one, so no more messages than this are in flight.
 */
export const roundsAhead = 4;
/**
 * The most computing time that one message hands out. A joining worker, or a rebalancing of shards,
 * may have to wait twice this long.
 */
const longestAheadMs = 125;
/** The most computing time of a message that carries the samples of its rounds. */
const longestSampledMs = 8;

/**
 * A loan ends after a minute, which limits the work that is lost if all members die. It lasts
 * longer if returning the model would otherwise take over 5 % of the time.
 */
const longestLoanMs = 60_000;
const loanPerReturn = 20;
/** How often the norms of the weights and of their change are measured. */
const measureEveryMs = 5000;

export function beginLoan(state: State): void {
  const { cursor, plan, nowMs, effects } = state;
  const members = wantedMembers(state);
  const id = state.nextWorkId;
  state.nextWorkId += 1;
  const start = { cursor, versions: { ...state.versions } };
  state.loan = {
    id,
    members,
    start,
    sinceMs: nowMs,
    lentMs: nowMs,
    measuredMs: -Infinity,
    fed: cursor,
    messages: 0,
    lastAhead: 0,
    isFeeding: false,
    stage: members.some((worker) => lacksModel(state, worker)) ? 'lending' : 'open',
    abandonsFrom: Infinity,
    stopped: [],
    absent: new Set(),
  };
  const { sharesMemory, segmentBytes, modelSegmentBytes } = plan.lending!;
  const isOneHost = members.every(({ host }) => host === members[0]!.host);
  const message = {
    loan: id,
    members: members.map(({ peer, contact }) => ({ peer, ...(contact && { contact }) })),
    timeoutMs: memberTimeoutMs(state),
    modelSegmentBytes,
    wantsDelays: !isOneHost || undefined,
    sharesMemory: sharesMemory || undefined,
    segmentBytes: sharesMemory && isOneHost ? leastSharedSegmentBytes : segmentBytes,
  };
  for (const worker of members) {
    const sendsModel = lacksModel(state, worker);
    worker.replica = {
      loan: id,
      firstRound: cursor.round,
      round: cursor.round,
      reports: [],
      isTraining: true,
      receivedSegments: sendsModel ? 0 : undefined,
      checksum: undefined,
    };
    worker.deadlineMs = sendsModel ? nowMs + plan.workerTimeoutMs : Infinity;
    worker.handedOut = undefined;
    for (const network of plan.networks) delete worker.holds[network];
    effects.push({
      do: 'lend',
      to: worker.peer,
      round: cursor.round,
      message: { ...message, sendsModel: sendsModel || undefined },
    });
    if (sendsModel) sendSegments(state, worker, 0, modelSegmentsUnderWay);
  }
  effects.push({ do: 'begin', task: 'gradient', cursor, isLent: true });
}

/**
 * Members time out on each other long before the coordinator times out on them, so that they can
 * report whom they were waiting for.
 */
export function memberTimeoutMs({ plan }: State): number {
  return Math.floor(plan.workerTimeoutMs / 6);
}

function lacksModel({ plan, cursor }: State, { replica }: Worker): boolean {
  // A replica takes its learning rate with the model.
  const changesRate = isStepBoundary(plan, cursor) && changesRateAfter(plan.changes, cursor.step);
  return changesRate || replica?.round !== cursor.round;
}

function sendSegments(state: State, worker: Worker, from: number, before: number): void {
  const { peer: to, seat } = worker;
  const { loan, firstRound: round } = worker.replica!;
  state.effects.push({ do: 'send-model', to, seat, loan, round, from, before });
}

/**
 * Handles a member's acknowledgement of model segments, and restarts its timeout. The first round
 * is handed out only when all have the whole model, so that none times out on a member that is
 * still receiving.
 */
export function takeReceived(
  state: State,
  worker: Worker,
  { segments, isWhole }: Extract<Event, { type: 'received' }>,
): void {
  const { loan, nowMs, plan } = state;
  const replica = worker.replica!;
  const had = replica.receivedSegments;
  if (loan?.id !== replica.loan || loan.stage !== 'lending' || had === undefined) return;
  if (isWhole) {
    replica.receivedSegments = undefined;
    worker.deadlineMs = Infinity;
    if (loan.members.some((each) => each.replica!.receivedSegments !== undefined)) return;
    loan.stage = 'open';
    loan.lentMs = nowMs;
    const seconds = (nowMs - loan.sinceMs) / 1000;
    state.effects.push({ do: 'time-transfer', direction: 'lend', seconds });
  } else if (segments === had + 1) {
    replica.receivedSegments = segments;
    worker.deadlineMs = nowMs + plan.workerTimeoutMs;
    sendSegments(state, worker, had + modelSegmentsUnderWay, segments + modelSegmentsUnderWay);
  }
}

/**
 * Hands out the next round, unless enough are in flight or the loan has no more. Faster members get
 * more shards.
 */
export function feed(state: State, loan: Loan): void {
  const { plan, nowMs } = state;
  const { fed: cursor, members } = loan;
  if (
    loan.isFeeding ||
    isHandedOut(state, loan) ||
    cursor.round >= state.cursor.round + roundsAhead + loan.lastAhead
  )
    return;
  if (isStepBoundary(plan, cursor)) {
    if (isLastStep(state, loan)) loan.stage = 'last-step';
    // The last step always measures the weights' norms. They let replicas be compared even if a
    // member dies before it sends its checksum.
    if (loan.stage === 'last-step' || nowMs >= loan.measuredMs + measureEveryMs)
      Object.assign(loan, { measuredMs: nowMs, measuredStep: cursor.step });
  }
  const all = Array.from({ length: plan.run.shardCount }, (_, shard) => shard);
  const slowness = members.map(({ pace }) => pace.slowness);
  const shares = assignShards(all, slowness, all.length).map((shards, index) => {
    const { peer, seat, hasData } = members[index]!;
    return { to: peer, seat, shards, hasData };
  });
  const isMeasured = loan.measuredStep === cursor.step;
  const aheadMs = shares.every(({ hasData }) => hasData) ? longestAheadMs : longestSampledMs;
  const ahead = isMeasured ? [] : plainRounds(state, cursor, aheadMs);
  loan.isFeeding = true;
  loan.messages += 1;
  loan.fed = advance(plan, ahead.at(-1) ?? cursor);
  state.effects.push({
    do: 'feed',
    loan: loan.id,
    slot: loan.messages % roundsAhead,
    cursor,
    ahead,
    shares,
    isMeasured,
    isLast: isHandedOut(state, loan),
  });
}

/**
 * The rounds to hand out in one message with the round at `cursor`. Those of a loan's last step are
 * sent separately.
 */
function plainRounds(state: State, cursor: Cursor, aheadMs: number): Cursor[] {
  const limit = Math.floor(aheadMs / (state.computeMs ?? Infinity));
  return roundsAfter(state, cursor, limit).filter((each) => !pausesAfterStep(state, each));
}

/** Whether every round of the loan has been handed out. */
export function isHandedOut({ plan }: State, { stage, fed }: Loan): boolean {
  return stage === 'last-step' && isStepBoundary(plan, fed);
}

/**
 * Whether the next step to hand out ends the loan: because the coordinator needs the model, or
 * because the members should change.
 */
function isLastStep(state: State, { fed, lentMs, members }: Loan): boolean {
  const { plan, nowMs } = state;
  if (pausesAfterStep(state, fed)) return true;
  const isCheckpointDue =
    state.checkpointDue || nowMs - state.checkpointedMs >= (plan.checkpointEveryMs ?? Infinity);
  if (isCheckpointDue && !state.checkpointUnderway) return true;
  if (nowMs - lentMs >= Math.max(longestLoanMs, loanPerReturn * state.returnMs)) return true;
  const wanted = wantedMembers(state);
  if (members.some((worker) => !wanted.includes(worker))) return true;
  // The loan goes on while a new worker tries its connections.
  return wanted.length > members.length && (canAllConnect(wanted) || hasFailedProbe(wanted));
}

/**
 * A round has been sent, with as many of the rounds ahead as had their samples. The timeout of a
 * member that was waiting for it starts only now, since reading the samples may have taken long.
 */
export function takeFed(
  { loan, nowMs, plan }: State,
  { round, last }: Extract<Event, { type: 'fed' }>,
): void {
  loan!.isFeeding = false;
  loan!.fed = advance(plan, last);
  loan!.lastAhead = last.round - round;
  for (const worker of loan!.members)
    if (worker.replica!.round === round) worker.deadlineMs = nowMs + plan.workerTimeoutMs;
}

/** Keeps a member's report until the round is committed. */
export function takeReport(
  state: State,
  worker: Worker,
  report: Extract<Event, { type: 'report' }>,
): void {
  const { loan, nowMs, plan } = state;
  const replica = worker.replica!;
  replica.round += 1;
  // A late member of a loan that has ended.
  if (loan?.id !== replica.loan) return;
  replica.reports.push(report);
  state.computeMs = 1000 * report.seconds.compute;
  const isOwing =
    loan.stage === 'recalled' || isHandedOut(state, loan) || replica.round < loan.fed.round;
  worker.deadlineMs = isOwing ? nowMs + plan.workerTimeoutMs : Infinity;
}

/**
 * Commits the rounds that every member has reported. Stops at the first whose reports disagree, and
 * returns that difference.
 */
export function commitReported(state: State, loan: Loan): Difference | undefined {
  const { members } = loan;
  while (members.every(({ replica }) => replica!.reports.length > 0)) {
    const reports = members.map(({ replica }) => replica!.reports.shift()!);
    const difference = findDifference(
      reports.map(({ loss, networks }, index) => ({
        worker: members[index]!,
        value: JSON.stringify([loss, networks.map((each) => [each.gradientNorm, each.weightNorm])]),
      })),
    );
    if (difference !== undefined) return difference;
    measure(state, members, reports);
    commitLent(state, reports);
    if (!isHandedOut(state, loan) || state.cursor.round < loan.fed.round)
      state.effects.push({ do: 'begin', task: 'gradient', cursor: state.cursor, isLent: true });
  }
  return undefined;
}

/** Commits a round that replicas have applied. */
export function commitLent(state: State, reports: readonly RoundReport[]): void {
  state.effects.push({ do: 'commit-lent', cursor: state.cursor, reports });
  countUpdate(state);
  advanceRound(state);
}

/**
 * Records how fast each member computes. One that repeatedly delays the others is quarantined,
 * which ends the loan.
 */
function measure(state: State, members: readonly Worker[], reports: readonly RoundReport[]): void {
  const { cursor, nowMs } = state;
  const msPerShard = reports.map(({ seconds, shards }) => (1000 * seconds.compute) / shards);
  // A loan's timings have their own key, since those of a star include the transfer of tensors.
  const kind = -1 - cursor.phase;
  rebalance(state, members, kind);
  for (const [index, worker] of members.entries()) {
    const { shards, seconds, sentBytes, compileSeconds } = reports[index]!;
    learn(state.pace, worker.pace, {
      kind,
      msPerShard: msPerShard[index]!,
      counts: true,
      compileSeconds,
    });
    worker.shardsCommitted += shards;
    const answerSeconds = seconds.compute + linkSeconds(reports, index);
    const times = { answerSeconds, computeSeconds: seconds.compute, sentBytes };
    state.effects.push({
      do: 'measure',
      worker: worker.name,
      task: 'gradient',
      phase: cursor.phase,
      shards,
      ...times,
      counts: true,
    });
    if (members.length === 1) return;
    const computeMs = 1000 * (seconds.compute - (compileSeconds ?? 0));
    if (!isLate(computeMs, predictComputeMs(state, reports, index))) noteInTime(worker);
    else noteLate(state, worker, nowMs - computeMs, 'the other replicas waited for it');
  }
  judgeLinks(state, state.loan!, reports);
}
