/**
 * Audits: a second worker recomputes a WORK, to catch faulty hardware. `verdicts.ts` judges the
 * answers.
 *
 * An answer counts once two workers with different names have sent the same hash. If two disagree,
 * a third decides. If there is no third, both compute once more. Audits cover whole WORKs and not
 * single shards, because workers only send sums over subtrees.
 */
import { sequence, streams, uniform } from '@lockstep/shared';
import {
  type Audit,
  readyWorkers,
  shardsOwed,
  type State,
  type Task,
  type Worker,
} from './state.ts';

/**
 * How often one worker may compute the same audited shards. The second try can correct a transient
 * error.
 */
const maximumAnswers = 2;

/**
 * Whether a second worker checks these shards. The random draw depends only on the first shard, so
 * the audited fraction is `auditRate` however shards are grouped.
 */
function isChosen(state: State, shards: readonly number[]): boolean {
  const { plan, cursor, task, repeatedRound } = state;
  if (task?.kind !== 'gradient') return false;
  // A worker may be to blame for the gradient that was not finite.
  if (repeatedRound === cursor.round && !plan.allowMixedNumerics)
    return readyWorkers(state).length > 1;
  if (plan.auditRate === 0) return false;
  return uniform(sequence(plan.run.seed, streams.audit, cursor.round, shards[0]!)) < plan.auditRate;
}

export function beginAudit(state: State, shards: readonly number[]): void {
  if (isChosen(state, shards)) state.task!.audits.push({ shards, answers: new Map() });
}

export function auditOf(task: Task | undefined, shards: readonly number[]): Audit | undefined {
  return task?.audits.find((audit) => audit.shards[0] === shards[0]);
}

function isComputed(state: State, { shards }: Audit, workers: number): boolean {
  return (
    [...state.workers.values()].filter((worker) => shardsOwed(worker)[0] === shards[0]).length >=
    workers
  );
}

/**
 * Whether a worker may compute these shards. No worker answers an audit again before every other
 * one has.
 */
export function mayCompute(state: State, shards: readonly number[], worker: Worker): boolean {
  const audit = auditOf(state.task, shards);
  if (audit === undefined) return true;
  const times = ({ name }: Worker): number => audit.answers.get(name)?.length ?? 0;
  return (
    times(worker) < maximumAnswers &&
    readyWorkers(state).every((other) => times(worker) <= times(other))
  );
}

/** The shards that another worker has yet to compute for an audit, audit by audit. */
export function shardsToAudit(state: State): (readonly number[])[] {
  const { audits } = state.task!;
  return audits
    .filter((audit) => !isComputed(state, audit, audit.answers.size === 0 ? 2 : 1))
    .map(({ shards }) => shards);
}

/**
 * Puts shards back in the queue when no worker computes them any more, unless they have an answer
 * that awaits its audit.
 */
export function unassign(state: State, shards: readonly number[]): void {
  const task = state.task!;
  const audit = auditOf(task, shards);
  const isAnswered = audit !== undefined && audit.answers.size > 0;
  if (audit !== undefined && !isAnswered) task.audits.splice(task.audits.indexOf(audit), 1);
  for (const shard of shards) task.shards[shard] = isAnswered ? 'answered' : 'waiting';
}

/** Cancels all audits if there is only one worker left. */
export function endAuditsOfOne(state: State): void {
  const { shards, audits } = state.task!;
  if (audits.length === 0 || readyWorkers(state).length > 1) return;
  audits.length = 0;
  for (const [shard, each] of shards.entries()) if (each === 'answered') shards[shard] = 'waiting';
}

/** Finds a deadlocked audit: no two workers agree, and all have used up their tries. */
export function undecidedAudit(state: State): Audit | undefined {
  const ready = readyWorkers(state);
  return state.task?.audits.find(
    (audit) =>
      audit.answers.size > 1 &&
      !isComputed(state, audit, 1) &&
      !ready.some((worker) => mayCompute(state, audit.shards, worker)),
  );
}
