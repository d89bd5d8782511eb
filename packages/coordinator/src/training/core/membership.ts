/** Which workers take part. Only this file changes `state.workers`. */
import {
  explainUnreported,
  type Failure,
  fromReason,
  hasThreads,
  failedReplay,
  isErrorCode,
  isRunError,
  maximumSentence,
  msg,
  option,
  type PeerId,
  printed,
  toReason,
  type UserMessage,
} from '@lockstep/shared';
import { unassign } from './audit.ts';
import { isElecting, mayFollow, rankGroups } from './election.ts';
import type { Event } from './events.ts';
import { fenceOf, notify } from './messages.ts';
import { describeMismatch, hardwareOf } from './mismatch.ts';
import { isOwed } from './pace.ts';
import { expectedKind, joinTimeoutsForData, needsMesh, type Plan } from './plan.ts';
import { beginProbes } from './probes.ts';
import { record, type LeaveReason, type RefusalCode } from './reports.ts';
import {
  expectedWorkers,
  isIdle,
  readyWorkers,
  shardsOwed,
  type State,
  type Worker,
} from './state.ts';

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
/**
 * How many names of workers are remembered for audits. Bounds the memory that workers with ever new
 * names can make the coordinator use.
 */
export const maximumNames = 4096;

type Hello = Extract<Event, { type: 'hello' }>;
type ReadyEvent = Extract<Event, { type: 'ready' }>;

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
    fingerprint: undefined,
    contact: undefined,
    reached: new Set(),
    hasFailedProbe: false,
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
      lostToLinkMs: 0,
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
  const gpuBackends = worker.isOnGpu && state.gpuBackends;
  worker.askedBackend = gpuBackends?.[0] ?? state.backends?.[0];
  const { dataSpec, workerBytes = 0 } = state.plan;
  const wildcard = state.plan.lending?.wildcard;
  const mesh = needsMesh(state.plan, worker)
    ? ({ isMesh: true, ...(wildcard && { wildcard }) } as const)
    : {};
  const usesCores = hasThreads(backend) && expectedKind(state.plan, worker) === 'cpu';
  const workers = {
    ...countSharingMachine(state, worker),
    ...(workerBytes > 0 && { bytesEach: workerBytes }),
  };
  const message = {
    type: 'welcome',
    ...fenceOf(state, peer),
    run: state.plan.run,
    ...(readsData && dataSpec !== undefined && { dataSpec }),
    ...mesh,
    ...(usesCores && { workers }),
    ...(gpuBackends && { gpuBackends }),
    ...(state.backends && { backends: state.backends }),
  } as const;
  state.effects.push({ do: 'welcome', message, region });
}

/**
 * Counts the workers that may share a worker's machine, itself included: those that are there, and
 * those that the run still awaits, which may be anywhere unless it spawns them.
 */
function countSharingMachine({ plan, workers }: State, { machine }: Worker) {
  const present = [...workers.values()].filter((other) => other.machine === machine);
  const awaited =
    plan.hasLocalWorkers === true ? 0 : Math.max(0, plan.workersWanted - workers.size);
  return { count: present.length + awaited, ...(awaited > 0 && { awaited }) };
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

/**
 * Whether a worker was started before its namesake `other`. Clocks of two hosts cannot be compared:
 * then the later HELLO is newer.
 */
function isOlder({ host, startedMs }: Pick<Hello, 'host' | 'startedMs'>, other: Worker): boolean {
  return host === other.host && startedMs < other.startedMs;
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
 * Takes a worker's READY. It may compute if its networks, data and arithmetic are those of the run.
 * A new run chooses its arithmetic only when it starts (`election.ts`).
 */
export function admit(state: State, worker: Worker, event: ReadyEvent): void {
  const { variant } = state.plan.run;
  if (worker.isReady || event.variant !== worker.welcomedVariant) return;
  // The pool has switched to another variant meanwhile. This one is checked when it is next
  // selected.
  if (event.variant !== variant?.id) return turnToVariant(state, worker);
  if (!hasRunsModelAndData(state, worker, event)) return;
  const { backend = worker.backend, device = worker.device, instructionSet, fingerprint } = event;
  Object.assign(worker, { backend, device, instructionSet, fingerprint });
  // A worker that follows the run may have changed its device since its HELLO.
  if (event.backend !== undefined)
    Object.assign(worker, { isOnGpu: event.isOnGpu, card: event.card });
  worker.contact = event.contact;
  worker.hasData = event.dataSha256 !== undefined || event.hasSamples === true;
  worker.hasMailbox = event.hasMailbox === true;
  worker.hasDeviceReplica = event.hasDeviceReplica === true;
  worker.replicaFault = event.replicaFault;
  if (event.usesOneThread === true) worker.usesOneThread = true;
  if (state.fingerprint === undefined && !isElecting(state)) choose(state, [worker]);
  if (!isElecting(state) && !keepIfMatching(state, worker)) return;
  worker.isReady = true;
  state.parameterCount = event.parameterCount ?? 0;
  state.failure = undefined;
  forgetReplaced(state);
  if (worker.variants.size === 0) recordJoin(state, worker, event);
  if (!isElecting(state)) accept(state, worker);
  else if (readyWorkers(state).length < expectedWorkers(state)) notify(state, worker);
}

/** Refuses a worker with other networks or data. The first worker's networks are the run's. */
function hasRunsModelAndData(state: State, worker: Worker, event: ReadyEvent): boolean {
  const { manifestKey, manifests, dataSha256, remark, parts, split } = event;
  if (state.manifestKey === undefined) {
    state.manifestKey = manifestKey;
    state.effects.push({ do: 'initialise', manifests, ...(split && { split }) });
  }
  if (split?.unreported && !state.unreported && manifestKey === state.manifestKey) {
    state.unreported = split.unreported;
    record(state, { event: 'recipe-remark' }, explainUnreported(split.unreported));
  }
  // Also in a run that resumes: this release may know of a fault that the earlier one had.
  if (remark !== undefined && !state.hasRemarked && manifestKey === state.manifestKey) {
    state.hasRemarked = true;
    record(state, { event: 'recipe-remark' }, fromReason({ reason: remark, parts }));
  }
  if (manifestKey !== state.manifestKey) {
    const reason =
      "The worker's networks have different parameters from those of the run. Install the same Lockstep version and recipe everywhere.";
    refuseMismatch(state, worker, 'recipe-mismatch', reason);
  } else if (dataSha256 !== undefined && dataSha256 !== state.plan.dataSha256) {
    const reason = `The worker's --data is not the data of the run (SHA-256 ${dataSha256.slice(0, 12)}, the run has ${state.plan.dataSha256?.slice(0, 12)}). Give the worker a copy of the coordinator's data, and for text the run's --tokenizer, or leave --data out.`;
    refuseMismatch(state, worker, 'data-invalid', reason);
  }
  return state.workers.has(worker.peer);
}

function recordJoin(state: State, worker: Worker, { fingerprint, carrier }: ReadyEvent): void {
  const { name, peer, host, pid, card, gpuFault, replicaFault } = worker;
  const { round } = state.cursor;
  const place = { worker: name, host, pid };
  const hardware = { ...hardwareOf(worker), device: worker.device, ...(card && { card }) };
  // Nothing in the newest checkpoint from before a worker joined can be wrong because of it.
  if (!state.joinedAfterStep.has(name) && state.joinedAfterStep.size < maximumNames)
    state.joinedAfterStep.set(name, state.checkpointStep);
  state.effects.push(
    { do: 'settle', peer, carrier },
    {
      do: 'record',
      entry: { event: 'worker-joined', ...place, ...hardware, fingerprint, carrier, round },
    },
  );
  if (gpuFault !== undefined)
    record(state, { event: 'gpu-fault' }, `Worker ${name} computes on the CPU: ${gpuFault}`);
  if (replicaFault !== undefined)
    record(state, { event: 'replica-fault' }, `Worker ${name}: ${replicaFault}`);
}

/** Makes the arithmetic of these workers that of the run. */
function choose(state: State, group: readonly Worker[]): void {
  const { backend, fingerprint } = group[0]!;
  state.fingerprint = fingerprint;
  state.hardware = hardwareOf(group[0]!);
  prefer(state, backend);
  const deviceKind = group.some(({ isOnGpu }) => isOnGpu) ? 'gpu' : 'cpu';
  state.effects.push({ do: 'choose-numerics', backend, deviceKind, fingerprint: fingerprint! });
}

/** Makes a backend the first that workers with `--backend auto` try. */
function prefer(state: State, backend: string): void {
  state.gpuBackends = state.plan.gpuBackends?.filter((name) => name === backend);
  if (state.backends?.includes(backend) === true)
    state.backends = [...new Set([backend, ...state.backends])];
}

/** Ends the election of a run that starts: the best group stays, and the others follow it or go. */
export function closeElection(state: State): void {
  const [best, ...others] = rankGroups(state);
  choose(state, best!);
  const staying = [...best!, ...others.flat().filter((each) => keepIfMatching(state, each))];
  for (const worker of staying) accept(state, worker);
}

/** Has a worker with `--backend auto` build its networks again, on this backend if it can. */
export function askToFollow(state: State, worker: Worker, backend: string): void {
  prefer(state, backend);
  worker.isReady = false;
  worker.variants.clear();
  worker.deadlineMs = state.nowMs + readyTimeoutMs(state.plan, worker.readsData);
  welcome(state, worker);
}

/** Returns whether a worker may compute as it is. If not, it is asked to follow, or refused. */
function keepIfMatching(state: State, worker: Worker): boolean {
  const run = state.hardware ?? worker;
  if (worker.fingerprint === state.fingerprint) return true;
  if (mayFollow(state, worker, run.backend)) askToFollow(state, worker, run.backend);
  else if (state.plan.allowMixedNumerics) return true;
  else refuseMismatch(state, worker, 'numerics-mismatch', describeMismatch(worker, run, state));
  return false;
}

/** Completes the admission of a worker whose arithmetic the run takes. */
function accept(state: State, worker: Worker): void {
  const { variant, shardCount } = state.plan.run;
  const hasJoined = worker.variants.size > 0;
  const { name, hasDeviceReplica, replicaFault } = worker;
  if (variant !== undefined)
    worker.variants.set(variant.index, { id: variant.id, hasDeviceReplica, replicaFault });
  if (hasJoined) return;
  beginProbes(state, worker);
  const ready = readyWorkers(state);
  const isGathering = state.stage === 'gathering';
  if ((isGathering ? ready.indexOf(worker) + 1 : ready.length) <= shardCount)
    return notify(state, worker);
  const spare = msg`Worker ${name} is a spare, and computes only when another fails or is late: a batch has ${shardCount} shard${shardCount === 1 ? '' : 's'} for ${ready.length} workers. A new run with ${option({ shards: ready.length })} would use all of them, and gives other weights.`;
  notify(state, worker, printed(spare));
  // The start of training names the spares that it has.
  if (!isGathering) record(state, { event: 'worker-spare' }, spare);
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
  removeWorker(state, peer, 'expelled', fields.isMismatch ? 'it was refused' : reason);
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
  if (code === 'recipe-invalid' && worker.isReady) state.modelFaultRound = state.cursor.round;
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
  const { effects, cursor, workers, task } = state;
  const worker = workers.get(peer);
  state.deferred.delete(peer);
  if (worker === undefined) return;
  workers.delete(peer);
  for (const other of workers.values()) other.reached.delete(peer);
  const { name, shardsCommitted } = worker;
  const { round } = cursor;
  if (worker.isReady || worker.variants.size > 0)
    record(state, { event: 'worker-left', worker: name, cause, shardsCommitted }, why);
  const shards = shardsOwed(worker);
  if (shards.length === 0 || isOwed(state, shards)) return;
  unassign(state, shards);
  if (task!.kind === 'replay') task!.replay = failedReplay('its worker was lost');
  if (task!.kind === 'return' || task!.kind === 'replay') return;
  effects.push({
    do: 'record',
    entry: { event: 'shards-reassigned', worker: name, shards, round },
  });
  effects.push({ do: 'count-reassigned', shards: shards.length });
}
