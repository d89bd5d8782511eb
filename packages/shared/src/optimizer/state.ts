/**
 * The state of a network: moving averages, which commits move towards the batch statistics that
 * workers found, and frozen weights, which stay as they are.
 *
 * Order of operations, each one rounded to float32 (`f`), as tfjs-layers has it:
 *
 *     for each parameter     c = f(1 - momentum)
 *     for each element       state = f(state - f(f(state - moment) * c))
 *
 * `moment` is the sum over the shards of n_shard / n_batch times what each found: the mean over the
 * shards, in the fixed tree. So it depends on how the batch is cut, and not on who computes it.
 */
import { streams } from '../numbers/rng.ts';
import { elementCount } from '../numbers/shape.ts';
import { initialFlat } from '../numbers/tensor/initial-weights.ts';
import type { Layout, Manifest, StateParameter } from '../numbers/tensor/manifest.ts';

/** Creates the initial state of the recipe's network with this index; undefined if it has none. */
export function initialState(
  { state }: Manifest,
  seed: number,
  index: number,
): Float32Array | undefined {
  return state === undefined ? undefined : initialFlat(state, seed, streams.initialState + index);
}

/**
 * Moves a network's moving averages towards the batch statistics in `moments`, in place. Frozen
 * weights come last, and have no moments.
 */
export function moveState(
  values: Float32Array,
  { parameters }: Layout<StateParameter>,
  moments: Float32Array,
): void {
  for (const { shape, offset, momentum, frozen } of parameters) {
    if (frozen) return;
    const share = Math.fround(1 - momentum);
    const end = offset + elementCount(shape);
    for (let index = offset; index < end; index += 1) {
      const before = values[index]!;
      values[index] = before - Math.fround(Math.fround(before - moments[index]!) * share);
    }
  }
}
