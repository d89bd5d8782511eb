/** Quarantine: a worker that is late again and again gets no work for a while. */
import { msg, option, printed, type UserMessage } from '@lockstep/shared';
import { notify } from './messages.ts';
import { record } from './reports.ts';
import type { State, Worker } from './state.ts';

const latesBeforeQuarantine = 4;
/**
 * How long a worker must have been late before its quarantine: one pause of the system can make it
 * late in many short rounds.
 */
const lateBeforeQuarantineMs = 5_000;
const shortestQuarantineMs = 10_000;
const longestQuarantineMs = 600_000;
/**
 * The number of consecutive answers on time that resets a worker's quarantine to the shortest
 * length.
 */
const answersToBeTrusted = 16;

export function noteInTime({ reliability }: Worker): void {
  reliability.streak = Math.max(0, reliability.streak) + 1;
  reliability.lateSinceMs = undefined;
  if (reliability.streak >= answersToBeTrusted) reliability.quarantines = 0;
}

/**
 * Counts a late answer, and quarantines a worker that is late repeatedly. `sinceMs` is when the
 * late work began, and `how` describes the consequence for the log.
 */
export function noteLate(state: State, worker: Worker, sinceMs: number, how: string): void {
  const { reliability } = worker;
  reliability.streak = Math.min(0, reliability.streak) - 1;
  reliability.lateSinceMs ??= sinceMs;
  if (
    reliability.streak > -latesBeforeQuarantine ||
    state.nowMs - reliability.lateSinceMs < lateBeforeQuarantineMs
  )
    return;
  // Afterwards, one late answer is enough for a quarantine of twice the length.
  reliability.streak = 1 - latesBeforeQuarantine;
  reliability.lateSinceMs = undefined;
  quarantine(state, worker, shortestQuarantineMs, `The worker was repeatedly late: ${how}.`);
}

/** Each new trial of a slow link may cost `lostMs` again, which should be 5 % of the time at most. */
const quarantinePerLoss = 20;

/** Quarantines a member of a loan whose link has delayed the others by `lostMs`. */
export function quarantineForLink(state: State, worker: Worker, lostMs: number, how: string): void {
  worker.reliability.lostToLinkMs = 0;
  const why = msg`The worker's network link is too slow for this model: ${how}. Stop the worker, or give it a faster link; a new run with a larger ${option('batchSize')} or with ${option('wire')} sends less for each sample.`;
  quarantine(state, worker, quarantinePerLoss * lostMs, why);
}

/** `firstMs`: how long a worker's first quarantine lasts. Each further one lasts twice as long. */
function quarantine(
  state: State,
  worker: Worker,
  firstMs: number,
  why: UserMessage | string,
): void {
  const { name, reliability } = worker;
  const seconds = Math.round(
    Math.min(longestQuarantineMs, firstMs * 2 ** reliability.quarantines) / 1000,
  );
  reliability.quarantinedUntilMs = state.nowMs + 1000 * seconds;
  reliability.quarantines += 1;
  const message = msg`${why} It gets work again after ${seconds} s, or when no other worker is available.`;
  record(state, { event: 'worker-quarantined', worker: name, seconds }, message);
  notify(state, worker, `This worker is in quarantine. ${printed(message)}`);
}
