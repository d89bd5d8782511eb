/** Which workers take part. Only this file changes `state.workers`. */
import {
  deviceKindOf,
  type Failure,
  type Fence,
  fromReason,
  hasThreads,
  isErrorCode,
  isRunError,
  maximumSentence,
  msg,
  option,
  type PeerId,
  toReason,
  type UserMessage,
} from '@lockstep/shared';
import { unassign } from './audit.ts';
import type { Event } from './events.ts';
import { isOwed } from './pace.ts';
import { joinTimeoutsForData, needsMesh, type Plan } from './plan.ts';
import type { LeaveReason, RefusalCode } from './reports.ts';
import { recordOf } from './reports.ts';
import {
  expectedWorkers,
  isIdle,
  readyWorkers,
  shardsOwed,
  type State,
  type Worker,
} from './state.ts';
import { noteJoin } from './verdicts.ts';

/**
 * How many workers may take part. Bounds the memory that unknown peers can make the coordinator
 * use.
 */
const maximumWorkers = 1024;
/**
 * How many refusals of workers are recorded. Bounds what a peer that is refused over and over can
 * make the coordinator write.
 */
const maximumRecordedRefusals = 1000;

type Hello = Extract<Event, { type: 'hello' }>;

/**
 * Keeps a HELLO for later, and returns true, if the run's own workers have yet to set its
 * fingerprint. Otherwise a worker that somebody has left running would decide the backend.
 */
export function defer({ plan, fingerprint, deferred }: State, event: Hello): boolean {
  const isEarly =
    plan.hasLocalWorkers === true && event.isLocal !== true && fingerprint === undefined;
  if (isEarly && deferred.size < maximumWorkers) deferred.set(event.peer, event);
  return isEarly;
}

/** Answers the deferred HELLOs, once the run has a fingerprint. */
export function greetDeferred(state: State): void {
  if (state.fingerprint === undefined) return;
  const hellos = [...state.deferred.values()];
  state.deferred.clear();
  for (const hello of hellos) greet(state, hello);
}

/**
 * Registers a worker that has sent HELLO. If it is reconnecting, its earlier work and weights are
 * forgotten.
 */
export function greet(state: State, event: Hello): void {
  const { type: _, isLocal: __, ...identity } = event;
  const { peer, name, readsData } = identity;
  removeWorker(state, peer, 'disconnected', 'it connected again');
  if (state.workers.size >= maximumWorkers)
    return refuse(state, peer, 'refused', `The run has ${maximumWorkers} workers already.`);
  if (state.wrong.has(name)) {
    const reason = `Answers of worker '${name}' were found wrong. Check its machine before you start it under another --name.`;
    return refuse(state, peer, 'numerics-mismatch', reason);
  }
  const namesake = [...state.workers.values()].find((worker) => worker.name === name);
  // A worker that died and was started again may be back before its death is noticed: the newer
  // process stays.
  if (namesake !== undefined) {
    const older = isOlder(identity, namesake) ? peer : namesake.peer;
    refuse(
      state,
      older,
      'refused',
      `A newer worker named '${name}' has joined; names must be unique (--name).`,
    );
    if (older === peer) return;
  }
  state.workers.set(peer, {
    ...identity,
    variants: new Map(),
    contact: undefined,
    hasData: false,
    hasMailbox: false,
    hasDeviceReplica: false,
    replicaFault: undefined,
    replica: undefined,
    leaving: undefined,
    seat: lowestFreeSeat(state),
    isReady: false,
    deadlineMs: state.nowMs + readyTimeoutMs(state.plan, readsData),
    holds: {},
    work: undefined,
    handedOut: undefined,
    pace: { measured: 1, slowness: 1, compileMs: 0, recent: [] },
    reliability: {
      streak: 0,
      lateSinceMs: undefined,
      quarantines: 0,
      quarantinedUntilMs: -Infinity,
    },
    needRequests: 0,
    shardsCommitted: 0,
  });
  welcome(state, state.workers.get(peer)!);
}

/** Tells a worker the settings of the run, for which it then builds its networks. */
function welcome(state: State, worker: Worker): void {
  const { peer, backend, readsData, region } = worker;
  worker.welcomedVariant = state.plan.run.variant?.id;
  const { dataSpec, workersWanted, workerBytes = 0 } = state.plan;
  const wildcard = state.plan.lending?.wildcard;
  const mesh = needsMesh(state.plan, deviceKindOf(backend))
    ? ({ isMesh: true, ...(wildcard && { wildcard }) } as const)
    : {};
  const workers = {
    count: Math.max(workersWanted, state.workers.size),
    ...(workerBytes > 0 && { bytesEach: workerBytes }),
  };
  const message = {
    type: 'welcome',
    ...fenceOf(state, peer),
    run: state.plan.run,
    ...(readsData && dataSpec !== undefined && { dataSpec }),
    ...mesh,
    ...(hasThreads(backend) && { workers }),
    ...(state.backends && { backends: state.backends }),
  } as const;
  state.effects.push({ do: 'welcome', message, region });
}

/**
 * Switches a worker to the pool's current variant. If it has not built that yet, it gets a WELCOME
 * and is not ready until it has.
 */
export function turnToVariant(state: State, worker: Worker): void {
  const { id, index } = state.plan.run.variant!;
  const built = worker.variants.get(index);
  worker.isReady = built?.id === id;
  if (built?.id === id) {
    worker.hasDeviceReplica = built.hasDeviceReplica;
    worker.replicaFault = built.replicaFault;
    return;
  }
  // A WELCOME makes the worker drop a late answer.
  worker.work = undefined;
  worker.deadlineMs = state.nowMs + readyTimeoutMs(state.plan, worker.readsData);
  welcome(state, worker);
}

function readyTimeoutMs({ workerTimeoutMs, joinTimeoutMs }: Plan, readsData = false): number {
  return Math.max(workerTimeoutMs, readsData ? joinTimeoutsForData * joinTimeoutMs : 0);
}

export function fenceOf({ plan: { runId, term }, cursor: { round } }: State, peer: PeerId): Fence {
  return { runId, term, peer, round };
}

/**
 * Whether a worker was started before its namesake `other`. Clocks of two hosts cannot be compared:
 * then the later HELLO is newer.
 */
function isOlder({ host, startedMs }: Pick<Hello, 'host' | 'startedMs'>, other: Worker): boolean {
  return (
    host === other.host &&
    startedMs !== undefined &&
    other.startedMs !== undefined &&
    startedMs < other.startedMs
  );
}

function lowestFreeSeat({ workers }: State): number {
  const taken = new Set([...workers.values()].map(({ seat }) => seat));
  let seat = 0;
  while (taken.has(seat)) seat += 1;
  return seat;
}

/**
 * Sends a piece of a frozen base to a joining worker, and restarts its timeout: a large base may
 * take longer to transfer than any fixed limit.
 */
export function takeRead(
  state: State,
  worker: Worker,
  { from, ...read }: Extract<Event, { type: 'read' }>,
): void {
  if (worker.isReady) return;
  worker.deadlineMs = state.nowMs + readyTimeoutMs(state.plan, worker.readsData);
  if (state.plan.run.bases !== undefined)
    state.joinDeadlineMs = state.nowMs + state.plan.joinTimeoutMs;
  state.effects.push({ do: 'send-piece', to: from, read });
}

/**
 * Lets a worker compute if its networks, arithmetic and data are those of the run, which the first
 * worker sets.
 */
export function admit(
  state: State,
  worker: Worker,
  event: Extract<Event, { type: 'ready' }>,
): void {
  const { manifestKey, manifests, fingerprint, dataSha256, remark, carrier, replicaFault } = event;
  const { name, peer, host, pid, card } = worker;
  const { backend = worker.backend, device = worker.device } = event;
  const { round } = state.cursor;
  const { variant } = state.plan.run;
  if (worker.isReady || event.variant !== worker.welcomedVariant) return;
  // The pool has switched to another variant meanwhile. This one is checked when it is next
  // selected.
  if (event.variant !== variant?.id) return turnToVariant(state, worker);
  state.fingerprint ??= fingerprint;
  if (state.manifestKey === undefined) {
    state.manifestKey = manifestKey;
    state.effects.push({ do: 'initialise', manifests });
    if (remark !== undefined)
      state.effects.push(
        recordOf('recipe-remark', fromReason({ reason: remark, parts: event.parts }), round),
      );
  }
  if (manifestKey !== state.manifestKey) {
    const reason =
      "The worker's networks have different parameters from those of the run. Install the same Lockstep version and recipe everywhere.";
    return refuseMismatch(state, worker, 'recipe-mismatch', reason);
  }
  if (fingerprint !== state.fingerprint && !state.plan.allowMixedNumerics) {
    const reason = msg`The worker's results differ in their last bits from those of the run (backend ${backend}, ${card ?? device}; fingerprint ${fingerprint.slice(0, 12)}, the run has ${state.fingerprint.slice(0, 12)}). Use the same backend and kind of device everywhere, or give the coordinator ${option('allowMixedNumerics')} and give up reproducible results.`;
    return refuseMismatch(state, worker, 'numerics-mismatch', reason);
  }
  if (dataSha256 !== undefined && dataSha256 !== state.plan.dataSha256) {
    const reason = `The worker's --data is not the data of the run (SHA-256 ${dataSha256.slice(0, 12)}, the run has ${state.plan.dataSha256?.slice(0, 12)}). Give the worker a copy of the coordinator's data, and for text the run's --tokenizer, or leave --data out.`;
    return refuseMismatch(state, worker, 'data-invalid', reason);
  }
  if (state.fingerprint === fingerprint && state.backends?.includes(backend) === true)
    state.backends = [...new Set([backend, ...state.backends])];
  Object.assign(worker, { backend, device });
  worker.isReady = true;
  worker.contact = event.contact;
  worker.hasData = dataSha256 !== undefined || event.hasSamples === true;
  worker.hasMailbox = event.hasMailbox === true;
  state.isNormInBlocks ??= event.isNormInBlocks === true;
  worker.hasDeviceReplica = event.hasDeviceReplica === true && state.isNormInBlocks;
  worker.replicaFault = replicaFault;
  state.failure = undefined;
  forgetReplaced(state);
  const hasJoined = worker.variants.size > 0;
  const { hasDeviceReplica } = worker;
  if (variant !== undefined)
    worker.variants.set(variant.index, { id: variant.id, hasDeviceReplica, replicaFault });
  if (hasJoined) return;
  noteJoin(state, name);
  state.effects.push(
    { do: 'settle', peer, carrier },
    {
      do: 'record',
      entry: {
        event: 'worker-joined',
        worker: name,
        host,
        pid,
        backend,
        device,
        ...(card !== undefined && { card }),
        fingerprint,
        carrier,
        round,
      },
    },
  );
  if (replicaFault !== undefined)
    state.effects.push({
      do: 'record',
      entry: { event: 'replica-fault', reason: `Worker ${name}: ${replicaFault}`, round },
    });
}

/** Refuses a worker that differs from this run, and may well suit another. */
function refuseMismatch(
  state: State,
  worker: Worker,
  code: RefusalCode,
  why: UserMessage | string,
): void {
  refuse(state, worker.peer, code, why, { isMismatch: true });
  stopExpecting(state, worker, { code, ...toReason(why) });
}

/**
 * Stops waiting for a persistent worker that cannot train this run, and has been removed. Any other
 * worker exits, and may be started again with other flags or on another machine.
 */
function stopExpecting(state: State, { isPersistent }: Worker, failure: Failure): void {
  // With --spawn, the run counts only on its own workers.
  if (isPersistent !== true || state.plan.hasLocalWorkers === true) return;
  state.failure = failure;
  state.givenUp.push(failure);
  forgetReplaced(state);
}

/** Forgets a persistent worker's failure if the run has another worker in its place. */
function forgetReplaced(state: State): void {
  if (state.plan.hasLocalWorkers !== true && readyWorkers(state).length > expectedWorkers(state))
    state.givenUp.shift();
}

/** Sends a worker away: its process ends. `why` may quote what the worker sent, at any length. */
export function refuse(
  state: State,
  peer: PeerId,
  code: RefusalCode,
  why: UserMessage | string,
  fields: { readonly isMismatch?: true } = {},
): void {
  const { reason: whole, ...parts } = toReason(why);
  const reason = whole.slice(0, maximumSentence);
  state.effects.push({
    do: 'send',
    message: { type: 'refuse', ...fenceOf(state, peer), code, reason, ...fields },
  });
  const worker = state.workers.get(peer)?.name ?? peer;
  state.refusals += 1;
  if (state.refusals <= maximumRecordedRefusals)
    state.effects.push({
      do: 'record',
      entry: { event: 'worker-refused', worker, code, reason },
      ...parts,
    });
  removeWorker(state, peer, 'expelled', reason);
}

/**
 * Removes a worker from the run with BYE. It may send HELLO again, unless the run is over
 * (`ended`).
 */
export function dismiss(state: State, peer: PeerId, why: string, ended = false): void {
  const reason = why.slice(0, maximumSentence);
  state.effects.push({
    do: 'send',
    message: { type: 'bye', ...fenceOf(state, peer), ended, reason },
  });
}

/**
 * Removes a worker that has said LEAVE, and keeps its error, if it had one. A member of the loan
 * stays until that has ended.
 */
export function takeLeave(
  state: State,
  worker: Worker,
  { code, reason, parts, hasLoan }: Extract<Event, { type: 'leave' }>,
): void {
  const { name, peer } = worker;
  if (hasLoan && state.loan?.members.includes(worker))
    return void (worker.leaving = `it left: ${reason}`);
  if (hasLoan) dismiss(state, peer, '');
  if (!isErrorCode(code) || code === 'stopped')
    return removeWorker(state, peer, 'left', `it left: ${reason}`);
  state.failure = { code, reason, ...(parts && { parts }) };
  state.effects.push({
    do: 'record',
    entry: { event: 'worker-failed', worker: name, code, reason },
    ...(parts && { parts }),
  });
  removeWorker(state, peer, 'left', 'it failed');
  if (isRunError(code)) stopExpecting(state, worker, state.failure);
}

export function removeLateWorkers(state: State): void {
  const { plan, nowMs } = state;
  for (const worker of state.workers.values()) {
    const { work, deadlineMs, peer } = worker;
    if (isIdle(worker) || deadlineMs > nowMs) continue;
    const seconds = Math.round(
      (work === undefined
        ? readyTimeoutMs(plan, worker.readsData && !worker.isReady)
        : deadlineMs - work.sinceMs) / 1000,
    );
    // A worker that is only slow or suspended says HELLO again after BYE.
    dismiss(state, peer, `No answer within ${seconds} s.`);
    removeWorker(
      state,
      peer,
      'timeout',
      msg`it did not answer within ${seconds} s (${option('workerTimeout')})`,
    );
  }
}

/** Forgets a worker. Its shards go back in the queue, unless another worker computes them too. */
export function removeWorker(
  state: State,
  peer: PeerId,
  cause: LeaveReason,
  why: UserMessage | string,
): void {
  const { reason, ...parts } = toReason(why);
  const { effects, cursor, workers, task } = state;
  const worker = workers.get(peer);
  state.deferred.delete(peer);
  if (worker === undefined) return;
  workers.delete(peer);
  const { name, shardsCommitted } = worker;
  const { round } = cursor;
  if (worker.isReady || worker.variants.size > 0)
    effects.push({
      do: 'record',
      entry: { event: 'worker-left', worker: name, cause, reason, round, shardsCommitted },
      ...parts,
    });
  const shards = shardsOwed(worker);
  if (shards.length === 0 || isOwed(state, shards)) return;
  unassign(state, shards);
  if (task!.kind === 'return') return;
  effects.push({
    do: 'record',
    entry: { event: 'shards-reassigned', worker: name, shards, round },
  });
  effects.push({ do: 'count-reassigned', shards: shards.length });
}
