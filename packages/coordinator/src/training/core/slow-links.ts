/**
 * Finds the member of a loan whose network link makes the run slower than it would be without it.
 * A star copies a late worker's shards, but a mesh has to wait, so this decides within a few rounds.
 */
import { type Delay, formatsOf, median } from '@lockstep/shared';
import { quarantineForLink } from './quarantine.ts';
import type { Loan, State, Worker } from './state.ts';

/**
 * A member is late if it takes longer than `lateFactor` times what the others would need without
 * it, plus `lateFloorMs`.
 */
const lateFactor = 1.5;
const lateFloorMs = 50;

export const isLate = (ms: number, withoutMs: number): boolean =>
  ms > lateFactor * withoutMs + lateFloorMs;

/** The time that a link may cost in consecutive rounds. */
const toleratedMs = 5000;
/** A single round may cost more, since any network pauses now and then. */
const toleratedOnceMs = 15_000;

/** A member's times for a round: from its REPORT, or from a DELAY before that. */
type RoundTimes = Pick<Delay, 'shards' | 'seconds' | 'compileSeconds' | 'waitedSeconds'>;

/** How long the other members would compute for a round without this one. */
export function predictComputeMs(
  { plan }: State,
  reports: readonly RoundTimes[],
  member: number,
): number {
  const others = reports.toSpliced(member, 1);
  const msPerShard = median(others.map(({ seconds, shards }) => (1000 * seconds.compute) / shards));
  return Math.ceil(plan.run.shardCount / others.length) * msPerShard;
}

/**
 * Estimates the delay of a member's network link, in sending or in receiving slices. Either end can
 * cause a wait, so this takes the median over the other members. With only two members, the sender
 * is blamed.
 */
export function linkSeconds(reports: readonly RoundTimes[], member: number): number {
  const others = [...reports.keys()].filter((other) => other !== member);
  if (others.length === 0) return 0;
  const sending = median(others.map((other) => reports[other]!.waitedSeconds[member] ?? 0));
  const receiving = median(others.map((other) => reports[member]!.waitedSeconds[other] ?? 0));
  return others.length === 1 ? sending : Math.max(sending, receiving);
}

/** How long the other members wait for each other's slices. */
function othersLinkMs(reports: readonly RoundTimes[], member: number): number {
  const waits = reports.flatMap(({ waitedSeconds }, receiver) =>
    receiver === member
      ? []
      : waitedSeconds.filter((_, sender) => sender !== member && sender !== receiver),
  );
  return waits.length === 0 ? 0 : 1000 * median(waits);
}

/**
 * Finds the member whose link has delayed a round, if one has. Of links that are about as slow, it
 * takes that of the member which came last, so that a run keeps the workers that it had.
 */
function findSlowLink(
  state: State,
  { members, hasSlowLink }: Loan,
  reports: readonly RoundTimes[],
): (Loss & { readonly worker: Worker }) | undefined {
  if (hasSlowLink || members.every(({ host }) => host === members[0]!.host)) return undefined;
  const linksMs = members.map((_, index) => 1000 * linkSeconds(reports, index));
  const longestMs = Math.max(...linksMs);
  const slowest = linksMs.findLastIndex((ms) => 2 * ms >= longestMs);
  const { seconds, compileSeconds = 0 } = reports[slowest]!;
  const roundMs = 1000 * (seconds.compute - compileSeconds) + longestMs;
  const withoutMs = predictComputeMs(state, reports, slowest) + othersLinkMs(reports, slowest);
  const lostMs = roundMs - withoutMs;
  const isDelayed = isLate(roundMs, withoutMs) && longestMs > lostMs / 2;
  return isDelayed ? { worker: members[slowest]!, roundMs, withoutMs, lostMs } : undefined;
}

/** Judges a completed round, with the delays of those before it. */
export function judgeLinks(state: State, loan: Loan, reports: readonly RoundTimes[]): void {
  const slow = findSlowLink(state, loan, reports);
  const beforeMs = slow?.worker.reliability.lostToLinkMs ?? 0;
  for (const { reliability } of loan.members) reliability.lostToLinkMs = 0;
  if (slow === undefined) return;
  const lostMs = (slow.worker.reliability.lostToLinkMs = beforeMs + slow.lostMs);
  if (lostMs >= (beforeMs === 0 ? toleratedOnceMs : toleratedMs))
    leaveOut(state, loan, slow.worker, { ...slow, lostMs });
}

/** Judges a round for which every member still waits: with a large model, it may take minutes. */
export function takeDelay(state: State, worker: Worker, delay: Delay): void {
  const { loan, cursor } = state;
  worker.replica!.delay = delay;
  if (loan?.id !== delay.loan) return;
  const delays = loan.members.flatMap(({ replica }) =>
    replica?.delay?.round === cursor.round ? [replica.delay] : [],
  );
  const slow =
    delays.length === loan.members.length ? findSlowLink(state, loan, delays) : undefined;
  if (slow !== undefined && slow.lostMs >= toleratedOnceMs)
    leaveOut(state, loan, slow.worker, slow);
}

/** When a loan whose model is still on its way is next judged. */
export function nextLendingCheckMs({ loan, nowMs }: State): number | undefined {
  if (loan?.stage !== 'lending') return undefined;
  return loan.sinceMs + toleratedMs * (1 + Math.floor((nowMs - loan.sinceMs) / toleratedMs));
}

/**
 * Judges the one member for whose copy of the model all others wait. Its progress bounds the speed
 * of its link, and so the time in which it could exchange the gradients of a step.
 */
export function judgeLending(state: State, loan: Loan): void {
  const { plan, nowMs, computeMs, parameterCount } = state;
  const { members, sinceMs } = loan;
  const [worker, ...more] = members.filter(
    ({ replica }) => replica?.receivedSegments !== undefined,
  );
  const lostMs = nowMs - sinceMs;
  const isApart = members.some(({ host }) => host !== worker?.host);
  if (worker === undefined || more.length > 0 || !isApart) return;
  if (computeMs === undefined || lostMs < toleratedMs) return;
  const mostBytes = (worker.replica!.receivedSegments! + 1) * plan.lending!.modelSegmentBytes;
  // A rounded number has at least one byte.
  const stepBytes = parameterCount * (formatsOf(plan.run.wire).gradient === undefined ? 4 : 1);
  const roundMs = (lostMs * stepBytes) / mostBytes / plan.phases.length;
  if (isLate(roundMs, computeMs))
    leaveOut(state, loan, worker, { roundMs, withoutMs: computeMs, lostMs });
}

type Loss = Readonly<Record<'roundMs' | 'withoutMs' | 'lostMs', number>>;

function leaveOut(
  state: State,
  loan: Loan,
  worker: Worker,
  { roundMs, withoutMs, lostMs }: Loss,
): void {
  const seconds = (ms: number): string => `${Number((ms / 1000).toPrecision(2))} s`;
  loan.hasSlowLink = true;
  const how = `a round takes at least ${seconds(roundMs)} with it, and ${seconds(withoutMs)} without`;
  // A new trial would also have to send the model again.
  quarantineForLink(state, worker, lostMs + loan.lentMs - loan.sinceMs, how);
}
