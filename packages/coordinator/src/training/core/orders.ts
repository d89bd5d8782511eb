/** A run that a program drives (`../worker-pool.ts`): it carries out an order, and then rests. */
import { firstBatchOf } from './cursor.ts';
import type { Order } from './events.ts';
import { dismiss } from './membership.ts';
import { countUpdate } from './rounds.ts';
import type { State } from './state.ts';

export function takeOrder(state: State, order: Order): void {
  const { changed = 'nothing' } = order;
  moveTo(state, order);
  state.isResting = false;
  if (order.task === 'gradient') state.restStep = state.cursor.step + order.steps;
  if (order.task === 'generate') state.orderedGeneration = order.request;
  if (order.task === 'evaluate') {
    // The ordered one is the plan's last, so that no other follows it.
    const planned = state.plan.evaluate!.evaluations;
    const evaluations = [
      ...planned.slice(0, order.evaluation),
      { ...planned[order.evaluation]!, samples: order.samples },
    ];
    state.plan = { ...state.plan, evaluate: { everySteps: 0, evaluations } };
    state.evaluation = firstBatchOf(state.plan, order.evaluation);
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
 * Goes on at another round or with another batch, if the order names one. The workers then join
 * anew, as after a restart of the coordinator: so nothing that they were told before can count, and
 * they prepare for the batch.
 */
function moveTo(state: State, { round = state.cursor.round, batch }: Order): void {
  const { plan, cursor, workers } = state;
  const run = { ...plan.run, ...batch };
  const isResized = run.batchSize !== plan.run.batchSize || run.shardCount !== plan.run.shardCount;
  if (round === cursor.round && !isResized) return;
  for (const peer of workers.keys()) dismiss(state, peer, '');
  workers.clear();
  state.stage = 'starved';
  state.joinDeadlineMs = state.nowMs + plan.joinTimeoutMs;
  state.cursor = { ...cursor, round };
  state.repeatedRound = undefined;
  state.starUntil = { ...state.starUntil, round: 0 };
  if (!isResized) return;
  state.plan = { ...plan, run };
  state.fingerprint = undefined;
  state.pace.clear();
}

/** Lets a driven run rest if its order is carried out. Returns whether it rests. */
export function restIfDone(state: State): boolean {
  const { cursor, restStep, evaluation, orderedGeneration } = state;
  if (cursor.step !== restStep || evaluation !== undefined || orderedGeneration !== undefined)
    return false;
  if (!state.isResting) state.effects.push({ do: 'rest' });
  state.isResting = true;
  return true;
}
