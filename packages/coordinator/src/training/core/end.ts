/** The end of a run, and the checkpoint from which it can be resumed. */
import {
  type ErrorCode,
  type ErrorEntry,
  errorTable,
  type Failure,
  fromReason,
  msg,
  type Replay,
  type Split,
  toReason,
  consentInRecipe,
  explainUnproved,
} from '@lockstep/shared';
import type { Do, Event } from './events.ts';
import { dismiss } from './membership.ts';
import { expectedKind } from './plan.ts';
import type { State } from './state.ts';

interface End extends Pick<Do<'finish'>, 'outcome' | 'reason' | 'parts'> {
  readonly code?: ErrorCode | undefined;
  readonly replay?: Replay | undefined;
  /** Whether the run was stopped in order to be resumed. */
  readonly isPause?: true | undefined;
}

/**
 * Requests a checkpoint. None is written before a new run has chosen its workers, since it has no
 * fingerprint yet, nor in a driven run, whose program keeps the model.
 */
export function checkpoint(state: State, isLast = true): void {
  const { cursor, fingerprint, skippedRounds } = state;
  state.checkpointStep = cursor.step;
  const versions = { ...state.versions };
  if (fingerprint !== undefined && state.plan.isDriven !== true)
    state.effects.push({ do: 'checkpoint', cursor, versions, fingerprint, isLast, skippedRounds });
}

/**
 * Ends the run here, and tells the workers whether to end, too, or to wait for the next
 * coordinator.
 */
export function finish(state: State, end: End): void {
  const { outcome, reason, parts, code, replay } = end;
  state.stage = 'ended';
  state.isPaused = state.plan.isOneJob !== true && isToGoOn(end);
  state.task = undefined;
  if (outcome === 'completed') checkpoint(state);
  const farewell = describeEnd(end, state.isPaused);
  for (const peer of state.workers.keys()) dismiss(state, peer, farewell, !state.isPaused);
  state.effects.push({
    do: 'finish',
    outcome,
    reason,
    ...(parts && { parts }),
    ...(code && { code }),
    ...(replay && { replay }),
  });
}

/** What the workers log when the run ends. */
function describeEnd({ outcome, reason }: End, isPaused: boolean): string {
  if (isPaused) return `The coordinator exits, and the run can be resumed: ${reason}`;
  if (outcome === 'completed') return `${reason} The coordinator saves the model.`;
  return `The run has ${outcome === 'failed' ? 'failed' : 'ended'}: ${reason}`;
}

type Hello = Pick<
  Extract<Event, { type: 'hello' }>,
  'peer' | 'name' | 'backend' | 'isOnGpu' | 'gpuFault'
>;

/**
 * Whether a worker shows that a run which has not started was planned for the wrong kind of device.
 * GPUs win the election, so one shows that at any time, and a CPU only while no GPU is here.
 */
export function hasOtherDevices(state: State, hello: Hello): boolean {
  const { plan, workers, fingerprint } = state;
  const kind = expectedKind(plan, hello);
  const isOther = plan.guessedDevices !== undefined && kind !== plan.guessedDevices;
  const hasGpus = [...workers.values()].some(({ peer, isOnGpu }) => isOnGpu && peer !== hello.peer);
  return isOther && fingerprint === undefined && (kind === 'gpu' || !hasGpus);
}

/**
 * Ends a run that has not trained yet, so that it can be planned for the worker's device. The
 * worker gets no answer, and so repeats its HELLO to the next coordinator at this address.
 */
export function finishToReplan(state: State, hello: Hello): void {
  const { name, backend, gpuFault } = hello;
  const replanFor = expectedKind(state.plan, hello);
  const kind = replanFor.toUpperCase();
  const sentence = `Worker '${name}' computes with ${backend} on a ${kind}, so the run takes the defaults for ${kind}s.`;
  pause(state, {
    reason: gpuFault === undefined ? sentence : `${sentence} ${gpuFault}`,
    replanFor,
  });
}

/** Ends a session whose local workers have failed on GPUs that nobody has named. */
export function finishToLeaveGpus(state: State, failure: Failure): void {
  const why = toReason(msg`Workers run on the CPU: ${fromReason(failure)}`);
  pause(state, { ...why, leavesGpus: true });
}

/** Whether the first worker of a private run has other bits than those that its key was used with. */
export function needsNewKey({ plan, fingerprint }: State, ready: { fingerprint: string }): boolean {
  const { keyFingerprint = ready.fingerprint } = plan;
  return fingerprint === undefined && keyFingerprint !== ready.fingerprint;
}

export function finishToRenewKey(state: State, { fingerprint }: { fingerprint: string }): void {
  const reason =
    'The workers compute other bits than those that this private run had, so it draws other batches and noise from now on.';
  pause(state, { reason, renewKeyFor: fingerprint });
}

/** What a run does about a worker's findings. Undefined if it keeps its shards. */
export function reactionToSplit(
  onSplit: State['plan']['onSplit'] = {},
  { obstacle, isDisproved, normalizes }: Split,
): 'replan' | 'refuse' | undefined {
  return (
    (obstacle === undefined ? undefined : onSplit.unproved) ??
    (isDisproved && onSplit.disproved) ??
    (normalizes ? onSplit.normalizes : onSplit.lacksNormalization)
  );
}

/**
 * Ends a run that has not trained yet, if a worker has found that its model needs other
 * shards. Returns whether it has.
 */
export function finishIfMissplit(state: State, split: Split = {}): boolean {
  const { onSplit, run } = state.plan;
  const reaction = reactionToSplit(onSplit, split);
  if (reaction === undefined || state.fingerprint !== undefined) return false;
  if (reaction === 'replan')
    pause(state, {
      reason: 'The run is planned again, with the shards that its model allows.',
      reshardFor: split,
    });
  else {
    const refusal = toReason(explainUnproved(split.obstacle!, run.shardCount, consentInRecipe));
    finish(state, { outcome: 'failed', code: 'recipe-invalid', ...refusal });
  }
  return true;
}

/** Ends a session before its first round, and has the workers wait for the next. */
function pause(
  state: State,
  end: Pick<
    Do<'finish'>,
    'reason' | 'parts' | 'replanFor' | 'leavesGpus' | 'renewKeyFor' | 'reshardFor'
  >,
): void {
  state.stage = 'ended';
  state.isPaused = true;
  for (const peer of state.workers.keys()) dismiss(state, peer, end.reason);
  state.effects.push({ do: 'finish', outcome: 'stopped', ...end });
}

function isToGoOn({ outcome, code, isPause }: End): boolean {
  if (outcome !== 'failed') return isPause === true;
  const entry: ErrorEntry | undefined = code && errorTable[code];
  return entry === undefined || entry.passing === true;
}
