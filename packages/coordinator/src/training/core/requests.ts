/**
 * A run that a program drives (`../worker-pool.ts`): it executes one request, and is then idle
 * until the next.
 */
import type { RunSettings } from '@lockstep/shared';
import { batchAt } from './cursor.ts';
import type { PoolRequest } from './events.ts';
import { dismiss, removeWorker, turnToVariant } from './membership.ts';
import { isReplayDue } from './replay.ts';
import { countUpdate } from './rounds.ts';
import { readyWorkers, type State, type VariantState } from './state.ts';

export function takeRequest(state: State, request: PoolRequest): void {
  const { round = state.cursor.round } = request;
  const isMoved = round !== state.cursor.round || request.task === 'select';
  const changed = isMoved ? 'weights' : (request.changed ?? 'nothing');
  if (isMoved) moveTo(state, round);
  if (request.task === 'select') select(state, request.run);
  state.awaitsRequest = false;
  state.replaySteps.clear();
  if (request.task === 'replay') state.replaySteps.add(state.cursor.step);
  if (request.task === 'gradient') state.idleAtStep = state.cursor.step + request.steps;
  if (request.task === 'generate') state.requestedGeneration = request.generation;
  if (request.task === 'evaluate') {
    // Make the requested evaluation the last in the plan, so that no other follows it.
    const planned = state.plan.evaluate!.evaluations;
    const evaluations = [
      ...planned.slice(0, request.evaluation),
      {
        ...planned[request.evaluation]!,
        samples: request.samples,
        knownSamples: request.knownSamples,
        wholeBatches: request.wholeBatches,
      },
    ];
    state.plan = { ...state.plan, evaluate: { everySteps: 0, evaluations } };
    const first = batchAt(state.plan, request.evaluation, 0);
    state.evaluation = first && request.isOnce === true ? { ...first, isOnce: true } : first;
  }
  if (changed === 'nothing') return;
  countUpdate(state);
  for (const worker of state.workers.values()) {
    if (worker.replica?.isTraining === false) worker.replica = undefined;
    // A worker that holds no version is sent the frozen weights too.
    if (changed === 'weights') for (const name of state.plan.networks) delete worker.holds[name];
  }
}

/**
 * Sets the round number, for a switch to another model with its own count. Numbers may repeat, but
 * a late answer still cannot be mistaken for a new one, since it names its WORK.
 */
function moveTo(state: State, round: number): void {
  state.cursor = { ...state.cursor, round };
  state.repeatedRound = undefined;
  state.replayedRound = undefined;
  state.starUntil = { ...state.starUntil, round: 0 };
  for (const worker of state.workers.values()) {
    worker.handedOut = undefined;
    // Replicas are identified only by their round, so a worker that still trains the previous model
    // must rejoin.
    if (worker.replica?.isTraining !== true) continue;
    dismiss(state, worker.peer, '');
    removeWorker(state, worker.peer, 'timeout', 'it was still training the previous model');
  }
}

/** Saves the state of the current variant, and switches to the one with these settings. */
function select(state: State, run: RunSettings): void {
  const { plan, variants, manifestKey, fingerprint, hasRemarked, pace, computeMs, returnMs } =
    state;
  const last = plan.run.variant!;
  const saved = { manifestKey, fingerprint, hasRemarked, pace, computeMs, returnMs };
  variants.set(last.index, { id: last.id, saved });
  const { id, index } = run.variant!;
  const isNew = variants.get(index)?.id !== id;
  Object.assign(state, isNew ? createVariantState() : variants.get(index)!.saved);
  state.plan = { ...plan, run };
  state.effects.push({ do: 'select', index, isNew });
  for (const worker of readyWorkers(state)) turnToVariant(state, worker);
  if (readyWorkers(state).length >= plan.minWorkers) return;
  state.stage = 'starved';
  state.joinDeadlineMs = state.nowMs + plan.joinTimeoutMs;
}

function createVariantState(): VariantState {
  return {
    manifestKey: undefined,
    fingerprint: undefined,
    hasRemarked: false,
    pace: new Map(),
    computeMs: undefined,
    returnMs: 0,
  };
}

/** Makes a driven run idle once its request is done. Returns whether it is idle. */
export function idleIfDone(state: State): boolean {
  const { cursor, idleAtStep, evaluation, requestedGeneration } = state;
  if (cursor.step !== idleAtStep || evaluation !== undefined || requestedGeneration !== undefined)
    return false;
  if (isReplayDue(state)) return false;
  if (!state.awaitsRequest) state.effects.push({ do: 'idle' });
  state.awaitsRequest = true;
  return true;
}
