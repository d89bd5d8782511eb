/** Quarantine: a worker that is late again and again gets no work for a while. */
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
export function noteLate(
  { nowMs, cursor, effects }: State,
  { name, reliability }: Worker,
  sinceMs: number,
  how: string,
): void {
  reliability.streak = Math.min(0, reliability.streak) - 1;
  reliability.lateSinceMs ??= sinceMs;
  if (
    reliability.streak > -latesBeforeQuarantine ||
    nowMs - reliability.lateSinceMs < lateBeforeQuarantineMs
  )
    return;
  const durationMs = Math.min(
    longestQuarantineMs,
    shortestQuarantineMs * 2 ** reliability.quarantines,
  );
  reliability.quarantinedUntilMs = nowMs + durationMs;
  reliability.quarantines += 1;
  // Afterwards, one late answer is enough for a quarantine of twice the length.
  reliability.streak = 1 - latesBeforeQuarantine;
  reliability.lateSinceMs = undefined;
  const seconds = durationMs / 1000;
  const reason = `The worker was repeatedly late: ${how}. It gets work again after ${seconds} s, or when no other worker is available.`;
  effects.push({
    do: 'record',
    entry: { event: 'worker-quarantined', worker: name, reason, seconds, round: cursor.round },
  });
}
