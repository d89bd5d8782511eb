/** How a worker finds a coordinator, joins its run, and leaves. */
import {
  type ErrorCode,
  type Fence,
  isErrorCode,
  isRunError,
  type Leave,
  maximumSentence,
  needsGpu,
  type Notice,
  readRunSettings,
  type Reason,
  settlePrecision,
  splitFence,
  version,
} from '@lockstep/shared';
import type { Effect, Event, Run } from './events.ts';
import type { State } from './state.ts';

function seconds(state: State): number {
  return Math.round(state.options.reconnectTimeoutMs / 1000);
}

export const hello = ({ gpuFault }: State): Effect => ({
  do: 'hello',
  ...(gpuFault && { gpuFault }),
});

/**
 * Starts looking for a coordinator, or goes on. The time limit counts from the first loss of one:
 * later disconnects do not extend it.
 */
export function seek(state: State, nowMs: number, effects: Effect[]): Effect[] {
  if (state.stage !== 'seeking') state.seekDeadlineMs = nowMs + state.options.reconnectTimeoutMs;
  state.stage = 'seeking';
  state.isAdmitted = false;
  if (state.loan === undefined) return effects;
  // The coordinator has forgotten this worker, and its replica.
  state.loan = undefined;
  return [{ do: 'end-loan' }, ...effects];
}

export function seekInVain(state: State): Effect[] {
  if (state.isBetweenRuns)
    return exit(state, `no further run began within ${seconds(state)} s (--reconnect-timeout).`);
  const reason = `No coordinator answered at ${state.options.endpoint} within ${seconds(state)} s (--reconnect-timeout). ${state.obstacle ?? 'Start one, or check --connect.'}`;
  return leave(state, reason, 'coordinator-unreachable');
}

/** Logs why the coordinator cannot be reached, if that has changed. Between runs there is none. */
export function noteObstacle(state: State, reason: string): Effect[] {
  if (state.stage !== 'seeking' || state.isBetweenRuns || reason === state.obstacle) return [];
  state.obstacle = reason;
  return [{ do: 'log', level: 'warn', sentence: `Cannot connect yet. ${reason}` }];
}

/** Logs how the worker stands with the coordinator. */
export function takeNotice(state: State, notice: Notice): Effect[] {
  if (!isCurrent(state, notice)) return [];
  const { isAdmitted, warning, runId } = notice;
  const { endpoint, identity } = state.options;
  const effects: Effect[] = [];
  if (isAdmitted && !state.isAdmitted)
    effects.push({
      do: 'log',
      sentence: `Joined the run ${runId} at ${endpoint}, as worker ${identity.name}.`,
    });
  if (warning !== undefined) effects.push({ do: 'log', level: 'warn', sentence: warning });
  else if (!isAdmitted)
    effects.push({ do: 'log', sentence: "Ready, and waiting for the run's other workers." });
  state.isAdmitted = isAdmitted;
  return effects;
}

/**
 * Looks for a coordinator after a BYE from one whose run goes on. An empty reason only asks for
 * HELLO.
 */
export function seekAgain(state: State, reason: string, nowMs: number): Effect[] {
  if (reason === '') return seek(state, nowMs, [hello(state)]);
  const sentence = `${reason.replace(/\.$/, '')}. Looking for a coordinator at ${state.options.endpoint} for ${seconds(state)} s.`;
  return seek(state, nowMs, [{ do: 'log', sentence }, hello(state)]);
}

/**
 * Ends the worker with its run, unless it is persistent. That one says no HELLO until it has a new
 * connection, since this coordinator would only repeat its BYE.
 */
export function takeEndOfRun(state: State, reason: string, nowMs: number): Effect[] {
  if (state.options.isPersistent !== true) return exit(state, reason);
  return state.isBetweenRuns ? [] : awaitNextRun(state, reason, nowMs);
}

function awaitNextRun(state: State, reason: string, nowMs: number): Effect[] {
  state.isBetweenRuns = true;
  state.gpuFault = undefined;
  const sentence = `${reason.replace(/\.$/, '')}. Waiting for the next run at ${state.options.endpoint} for ${seconds(state)} s.`;
  return seek(state, nowMs, [{ do: 'log', sentence }]);
}

/**
 * Reconnects after a lost connection. Gives up if connections keep breaking for --reconnect-timeout
 * without any answer getting through. The count is reset by a connection that lasts that long, or
 * by a restarted coordinator.
 */
export function lose(state: State, nowMs: number): Effect[] {
  const { endpoint, reconnectTimeoutMs } = state.options;
  const lasting = nowMs - state.welcomedMs >= reconnectTimeoutMs;
  const { count, sinceMs } = (lasting ? undefined : state.disconnects) ?? {
    count: 0,
    sinceMs: nowMs,
  };
  state.disconnects = { count: count + 1, sinceMs };
  const sentence = `Lost the coordinator at ${endpoint}; looking for it again for ${seconds(state)} s.`;
  const effects = seek(state, nowMs, [{ do: 'log', sentence }]);
  if (nowMs - sinceMs < reconnectTimeoutMs) return effects;
  const reason = `The connection to the coordinator at ${endpoint} broke ${count + 1} times within ${Math.round((nowMs - sinceMs) / 1000)} s, and no answer got through (--reconnect-timeout is ${seconds(state)} s). The network between them is unreliable, or too slow for a model of this size: use a faster or more reliable link.`;
  return exit(state, reason, 'coordinator-unreachable');
}

export function join(
  state: State,
  welcome: Extract<Event, { type: 'welcome' }>,
  nowMs: number,
): Effect[] {
  const { fence } = splitFence(welcome);
  const read = readRunSettings(welcome.run);
  if ('unknown' in read) {
    state.fence = fence;
    state.stage = 'preparing';
    const reason = `The run has a setting that Lockstep ${version} does not know (${read.unknown}). Install the coordinator's version on the worker's machine.`;
    return leave(state, reason, 'version-mismatch');
  }
  const { isMesh, wildcard, dataSpec, workers, gpuBackends, backends } = welcome;
  const run: Run = {
    ...read.settings,
    ...(isMesh && { isMesh }),
    ...(wildcard && { wildcard }),
    ...(dataSpec && { dataSpec }),
    ...(workers && { workers }),
    ...(gpuBackends && { gpuBackends }),
    ...(backends && { backends }),
  };
  if (state.fence?.term !== fence.term || state.fence.runId !== fence.runId) {
    state.disconnects = undefined;
    state.newestWorkId = 0;
    state.variants.clear();
  }
  state.fence = fence;
  state.welcomedMs = nowMs;
  state.obstacle = undefined;
  state.isBetweenRuns = false;
  state.answered = false;
  state.holds = {};
  state.computing = undefined;
  state.handedOut = undefined;
  state.loan = undefined;
  const kept = state.prepared && serves(state.prepared, run) ? state.prepared : undefined;
  // In a mesh, READY has the worker's address, which may have changed with the connection.
  if (kept !== undefined && !run.isMesh) return beReady(state, kept);
  state.stage = 'preparing';
  if (isPreparing(state, run)) return [];
  state.prepared = kept;
  state.preparing = run;
  return [{ do: 'prepare', run, ...(kept && { built: kept.built }) }];
}

/** Whether a message belongs to the term and the connection of the last WELCOME. */
export function isCurrent(state: State, { term, runId }: Fence): boolean {
  return state.stage === 'member' && term === state.fence!.term && runId === state.fence!.runId;
}

/**
 * Whether two runs have equal settings. Compares them as JSON: both came through the protocol's
 * schema, which sets the order of fields.
 */
function same(a: Run, b: Run): boolean {
  return JSON.stringify(a) === JSON.stringify(b);
}

/** Whether the networks that were built are those of a run, which may have settled on their backend since. */
function serves({ run: former, built }: NonNullable<State['prepared']>, run: Run): boolean {
  const [first] = (built.isOnGpu ? run.gpuBackends : run.backends) ?? [];
  if (first === undefined || first !== built.backend || former.backends === undefined)
    return same(former, run);
  const settled = (each: Run): Run => {
    const { gpuBackends: _, backends: __, ...others } = each;
    return settlePrecision(others, first);
  };
  return same(settled(former), settled(run));
}

/**
 * Whether the networks of this run are being built. False for a run that a later WELCOME has
 * replaced.
 */
function isPreparing(state: State, run: Run): boolean {
  return state.preparing !== undefined && same(state.preparing, run);
}

export function finishPreparing(
  state: State,
  { run, built }: Extract<Event, { type: 'prepared' }>,
): Effect[] {
  if (!isPreparing(state, run)) return [];
  state.prepared = { run, built };
  state.preparing = undefined;
  return state.stage === 'preparing' ? beReady(state, state.prepared) : [];
}

function beReady(state: State, { run, built }: NonNullable<State['prepared']>): Effect[] {
  const { variant } = run;
  state.stage = 'member';
  state.variantId = variant?.id;
  if (variant !== undefined) state.variants.set(variant.index, run);
  const facts = { ...built, ...(variant && { variant: variant.id }) };
  return [{ do: 'ready', message: { type: 'ready', ...state.fence!, ...facts } }];
}

/**
 * Returns the effects that run `job` with the variant of this id. The variant is already built, so
 * switching to it is instant, and no READY is sent.
 */
export function withVariant(state: State, id: number | undefined, job: Effect): Effect[] {
  if (id === state.variantId) return [job];
  const run = [...state.variants.values()].find(({ variant }) => variant!.id === id);
  if (run === undefined)
    return leave(
      state,
      'Protocol error: the coordinator asked for a model transfer that it has not announced.',
      'compute-failed',
    );
  state.variantId = id;
  state.prepared = undefined;
  return [{ do: 'prepare', run }, job];
}

/** Ends the worker after a failed job, unless it is persistent and the error comes from the run. */
export function takeFailure(
  state: State,
  { run, reason, code, parts }: Extract<Event, { type: 'failed' }>,
): Effect[] {
  if (run !== undefined && !isPreparing(state, run)) return [];
  if (state.options.isPersistent !== true || !isRunError(code))
    return leave(state, reason, code, parts);
  // This run has handed out no work yet, so the job was one of the previous run.
  if (run === undefined && state.stage === 'preparing') return [];
  return [...sendLeave(state, reason, code, parts), ...skipRun(state, reason)];
}

export function takeGpuFailure(
  state: State,
  { run, reason }: Extract<Event, { type: 'gpu-failed' }>,
  nowMs: number,
): Effect[] {
  return isPreparing(state, run) ? leaveGpu(state, reason, nowMs) : [];
}

/**
 * Greets the coordinator again, as a worker on a CPU. It builds nothing before the answer, since a run
 * that has not started may now be planned for CPUs.
 */
function leaveGpu(state: State, reason: string, nowMs: number): Effect[] {
  state.gpuFault = reason.slice(0, maximumSentence);
  state.prepared = undefined;
  state.preparing = undefined;
  const sentence = `This worker computes on the CPU: ${reason}`;
  return seek(state, nowMs, [{ do: 'log', level: 'warn', sentence }, hello(state)]);
}

export function takeRefusal(
  state: State,
  { code, reason, isMismatch }: Extract<Event, { type: 'refuse' }>,
  nowMs: number,
): Effect[] {
  const { isOnGpu, backend = '' } = state.prepared?.built ?? {};
  const mayLeaveGpu = state.options.isGpuOptional === true && isOnGpu && !needsGpu(backend);
  if (mayLeaveGpu && isMismatch && code === 'numerics-mismatch')
    return leaveGpu(state, "Its GPU's results differ in their last bits from the run's.", nowMs);
  const sentence = `The coordinator refused this worker: ${reason}`;
  if (state.options.isPersistent === true && isMismatch) return skipRun(state, sentence);
  return leave(state, sentence, isErrorCode(code) ? code : 'refused');
}

function skipRun(state: State, reason: string): Effect[] {
  // A worker that is seeking has seen the run end already.
  if (state.stage !== 'seeking') state.stage = 'skipping';
  state.isBetweenRuns = true;
  state.prepared = undefined;
  state.preparing = undefined;
  state.loan = undefined;
  const sentence = `${reason.replace(/\.$/, '')}. This worker skips the run, and stays for the next one.`;
  return [{ do: 'end-loan' }, { do: 'log', level: 'error', sentence }];
}

/**
 * Handles the events of a worker that skips a run. Other workers may train that for days, so
 * --reconnect-timeout counts only from the end of the connection.
 */
export function whileSkipping(state: State, event: Event, nowMs: number): Effect[] {
  if (event.type === 'stop') return exit(state, event.reason, event.code);
  if (event.type === 'up') return seek(state, nowMs, [hello(state)]);
  return event.type === 'down' ? awaitNextRun(state, 'The coordinator has gone', nowMs) : [];
}

/** Ends the worker, and tells the coordinator if there is one. */
export function leave(
  state: State,
  reason: string,
  code?: ErrorCode,
  parts?: Reason['parts'],
): Effect[] {
  return [...sendLeave(state, reason, code, parts), ...exit(state, reason, code)];
}

function sendLeave(
  state: State,
  reason: string,
  code?: ErrorCode,
  parts?: Reason['parts'],
): Effect[] {
  if (state.stage !== 'member' && state.stage !== 'preparing') return [];
  return [
    { do: 'send', message: { ...leaveMessage(state, reason, code), ...(parts && { parts }) } },
  ];
}

export function leaveMessage({ fence }: State, reason: string, code: ErrorCode = 'stopped'): Leave {
  return { type: 'leave', ...fence!, code, reason: reason.slice(0, maximumSentence) };
}

export function exit(state: State, reason: string, code?: ErrorCode): Effect[] {
  state.stage = 'ended';
  return [{ do: 'exit', reason, ...(code === undefined ? {} : { code }) }];
}
