/**
 * The loop of a sampler. It computes what a `for` loop does, and tells a trace where its steps
 * begin, so that an export holds one step.
 */
import type { Tensor, Tf } from './recipe.ts';

/** The state that one step of a loop hands to the next: a tensor, or several by name. */
export type LoopState = Tensor | Readonly<Record<string, Tensor>>;

/** Hears the state of a loop before each step, and after the last, where `step` is `steps`. */
export type LoopWatcher = (
  state: Readonly<Record<string, Tensor>>,
  step: number,
  steps: number,
) => void;

/**
 * One for the whole process: a recipe may import another copy of Lockstep than the one that exports
 * it, and its loops would be unrolled.
 */
const watchers = ((globalThis as Record<symbol, WeakMap<Tf, LoopWatcher> | undefined>)[
  Symbol.for('lockstep.loopWatchers')
] ??= new WeakMap());

/**
 * Calls `next` for each step from 0 to `steps` - 1, with the state that the step before has
 * returned, and returns the last state. All other tensors of a step are freed after it.
 *
 * In ONNX this becomes one step and a loop around it. For that, all steps must run the same
 * operations on the same shapes; numbers may differ.
 *
 * @example
 * import { type Apply, iterate, type Tensor, type Tf } from 'lockstep';
 *
 * function sample(tf: Tf, velocity: Apply, noise: Tensor): Tensor {
 *   return iterate(tf, 20, noise, (point, step) => tf.add(point, tf.div(velocity(point, tf.fill([noise.shape[0], 1], step / 20)), 20)));
 * }
 */
export function iterate<State extends LoopState>(
  tf: Tf,
  steps: number,
  first: State,
  next: (state: State, step: number) => State,
): State {
  if (!Number.isInteger(steps) || steps < 0)
    throw new Error(`iterate needs a whole number of steps, not ${steps}`);
  const watcher = watchers.get(tf);
  const byName = (state: LoopState): Readonly<Record<string, Tensor>> =>
    state instanceof tf.Tensor ? { state } : state;
  // A loop within a step is part of that step.
  watchers.delete(tf);
  try {
    let state = first;
    for (let step = 0; step < steps; step += 1) {
      watcher?.(byName(state), step, steps);
      state = tf.tidy(() => next(state, step));
    }
    if (steps > 0) watcher?.(byName(state), steps, steps);
    return state;
  } finally {
    if (watcher !== undefined) watchers.set(tf, watcher);
  }
}

/** Tells `watcher` of every loop of `iterate`, until the returned function is called. */
export function watchLoops(tf: Tf, watcher: LoopWatcher): () => void {
  watchers.set(tf, watcher);
  return () => void watchers.delete(tf);
}
