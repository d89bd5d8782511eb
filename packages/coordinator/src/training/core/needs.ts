/**
 * NEED: a worker lacks weights, or tensors arrived damaged. Its shards are assigned again, with
 * what it needs.
 */
import { lateWorker, senderOf } from './answers.ts';
import { unassign } from './audit.ts';
import type { Event } from './events.ts';
import { refuse } from './membership.ts';
import { isOwed } from './pace.ts';
import type { State, Worker } from './state.ts';

/** How often in a row a worker may ask for its WORK again without delivering a result. */
const maximumNeedRequests = 3;

export function takeNeed(state: State, event: Extract<Event, { type: 'need' }>): void {
  const { damaged, networks } = event;
  if (damaged !== undefined) state.effects.push({ do: 'count-damaged', direction: damaged });
  const late = lateWorker(state, event);
  const worker = senderOf(state, event);
  if (worker === undefined) {
    if (late !== undefined) takeBack(state, late, networks);
    return;
  }
  worker.needRequests += 1;
  if (worker.needRequests > maximumNeedRequests) {
    if (damaged === undefined)
      return refuse(
        state,
        event.from,
        'compute-failed',
        `The worker asked for the same weights ${worker.needRequests} times in a row. Check its log, and restart it.`,
      );
    const reason = `Tensors arrived damaged ${worker.needRequests} times in a row. Check the network between the worker and the coordinator, and the memory of both machines.`;
    return refuse(state, event.from, 'refused', reason);
  }
  takeBack(state, worker, networks);
}

/**
 * Puts a worker's shards back in the queue, unless another worker computes them too. `lacks` lists
 * the networks to send it again.
 */
function takeBack(state: State, worker: Worker, lacks: readonly string[]): void {
  for (const network of lacks) delete worker.holds[network];
  const { shards } = worker.work!;
  if (!isOwed(state, shards, worker.peer)) unassign(state, shards);
  worker.work = undefined;
  // The worker may not know of the rounds ahead, since they may have come in the WORK that failed.
  worker.handedOut = undefined;
}
