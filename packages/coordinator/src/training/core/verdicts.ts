/**
 * The findings of audits: which answers were wrong, which workers are refused for it, and since
 * when the run is in doubt.
 */
import { maximumNames, refuse } from './membership.ts';
import { record } from './reports.ts';
import type { Audit, State, Worker } from './state.ts';

/**
 * Compares the hash of an audited result with earlier ones. Returns whether two workers agree, and
 * then bans those that were wrong.
 */
export function confirm(state: State, audit: Audit, { name }: Worker, hash: string): boolean {
  const { answers, shards } = audit;
  const before = [...answers.values()].flat();
  const isConfirmed = [...answers].some(
    ([other, hashes]) => other !== name && hashes.includes(hash),
  );
  answers.set(name, [...(answers.get(name) ?? []), hash]);
  if (new Set(before).size === 1 && !before.includes(hash)) noteDifference(state, audit);
  if (!isConfirmed) return false;
  state.task!.audits.splice(state.task!.audits.indexOf(audit), 1);
  state.effects.push({ do: 'count-audited', shards: shards.length });
  const differing = [...answers].filter(([, hashes]) => hashes.some((each) => each !== hash));
  for (const [other, hashes] of differing) judge(state, other, shards, hashes.includes(hash));
  return true;
}

function noteDifference(state: State, { answers, shards }: Audit): void {
  const workers = [...answers.keys()];
  const whose =
    workers.length === 1
      ? `Two answers of worker ${workers[0]}`
      : `The answers of workers ${workers.join(' and ')}`;
  const reason = `${whose} to shards ${shards.join(', ')} of round ${state.cursor.round} differ. The shards are computed again until two workers agree.`;
  record(state, { event: 'audit-differs', workers, shards }, reason);
}

const leaves =
  'The worker is banned under this name. Check its machine (memory, overclocking, heat) before you start it with another --name.';

function judge(state: State, name: string, shards: readonly number[], hasCorrected: boolean): void {
  const { round } = state.cursor;
  const what = `The worker's answer to shards ${shards.join(', ')} of round ${round} was wrong: two other answers agree against it.`;
  const stays =
    'The worker stays in the run, since its second answer was right and no other worker could decide.';
  const reason = `${what} ${hasCorrected ? stays : leaves} ${doubtAbout(state, name)}`;
  record(state, { event: 'worker-wrong', worker: name, quarantined: !hasCorrected }, reason);
  if (!hasCorrected) ban(state, name, reason);
}

/** Records that a worker's replica was wrong, and bans the worker. */
export function judgeReplica(state: State, { name }: Worker): void {
  const reason = `The worker's replica of the model differed from the other replicas. ${leaves}`;
  record(state, { event: 'worker-wrong', worker: name, quarantined: true }, reason);
  ban(state, name, reason);
}

function ban(state: State, name: string, reason: string): void {
  if (state.wrong.size < maximumNames) state.wrong.add(name);
  for (const worker of state.workers.values())
    if (worker.name === name) refuse(state, worker.peer, 'numerics-mismatch', reason);
}

/**
 * Tells the user which checkpoint is certainly correct. Later weights may contain unaudited
 * gradients of these workers.
 */
function doubtAbout(state: State, ...names: readonly string[]): string {
  if (state.plan.auditRate === 1)
    return 'Nothing wrong was committed since this coordinator started: every answer is checked.';
  const step = Math.min(...names.map((name) => state.joinedAfterStep.get(name) ?? state.startStep));
  const since =
    step === 0
      ? 'its beginning: start it again'
      : `the checkpoint of step ${step}: go back there with --resume --step ${step}`;
  const earlier =
    state.startStep === 0
      ? ''
      : ', or to an older one if the worker took part before this coordinator started (events.jsonl)';
  return `Not all of the worker's answers were checked, so the run is in doubt since ${since}${earlier}.`;
}

export function describeDisagreement(state: State, { answers, shards }: Audit): string {
  const names = [...answers.keys()];
  return `Workers ${names.join(' and ')} give different answers to shards ${shards.join(', ')} of round ${state.cursor.round}, the second time too, and there is no other worker to decide. Start one more, on another machine, and resume. ${doubtAbout(state, ...names)}`;
}
