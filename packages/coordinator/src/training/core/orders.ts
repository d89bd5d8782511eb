/** A run that a program drives (`../driver.ts`): it carries out an order, and then rests. */
import { firstBatchOf } from './cursor.ts';
import type { Order } from './events.ts';
import { countUpdate } from './rounds.ts';
import type { State } from './state.ts';

export function takeOrder(state: State, { steps, evaluatedSamples, changed }: Order): void {
  state.isResting = false;
  state.restStep = state.cursor.step + steps;
  if (evaluatedSamples > 0) {
    const evaluations = [{ ...state.plan.evaluate!.evaluations[0]!, samples: evaluatedSamples }];
    state.plan = { ...state.plan, evaluate: { everySteps: 0, evaluations } };
    state.evaluation = firstBatchOf(state.plan);
  }
  if (changed === 'nothing') return;
  countUpdate(state);
  for (const worker of state.workers.values()) {
    if (worker.replica?.isTraining === false) worker.replica = undefined;
    // A worker that holds no version is sent the frozen weights too.
    if (changed === 'weights') for (const name of state.plan.networks) delete worker.holds[name];
  }
}

/** Lets a driven run rest if its order is carried out. Returns whether it rests. */
export function restIfDone(state: State): boolean {
  if (state.cursor.step !== state.restStep || state.evaluation !== undefined) return false;
  if (!state.isResting) state.effects.push({ do: 'rest' });
  state.isResting = true;
  return true;
}
