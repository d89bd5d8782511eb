/**
 * Element-wise work on flats that several threads can share. They cut it between parts, which
 * changes no bit.
 */
import type { UpdateSettings } from './kernels/updates.ts';
import { inParts, type Chunked } from './chunked.ts';
import type { Rounded } from './wire-format.ts';

/** Element-wise work on arrays of one length, as data that can be sent to other threads. */
export type Task =
  /**
   * Adds arrays: `target` = the sum of `sources`, from the left, each sum rounded as `rounded`
   * says.
   */
  | {
      readonly do: 'sum';
      readonly flats: readonly [target: Float32Array, ...sources: Float32Array[]];
      readonly rounded: Rounded;
    }
  | { readonly do: 'copy'; readonly flats: readonly [target: Float32Array, source: Float32Array] }
  | UpdateTask;

export interface UpdateTask extends UpdateSettings {
  readonly do: 'update';
  /**
   * Arrays of the update. `slots`: the optimizer's state, in the order of the kernel's formula,
   * then the weights' average, if any.
   */
  readonly flats: readonly [
    weights: Float32Array,
    gradient: Float32Array,
    ...slots: Float32Array[],
  ];
}

export interface Threads {
  /**
   * Calls `work` for all parts of an array, or other threads do some by `task`, which must compute
   * the same. Returns when all are done.
   */
  share(length: number, work: (start: number, end: number) => void, task: Task): Chunked<void>;
}

export const oneThread: Threads = { share: (length, work) => inParts(length, work) };

export function* copyWith(
  threads: Threads,
  flat: Float32Array,
  copy: Float32Array = new Float32Array(flat.length),
): Chunked<Float32Array> {
  const work = (start: number, end: number): void => copy.set(flat.subarray(start, end), start);
  yield* threads.share(flat.length, work, { do: 'copy', flats: [copy, flat] });
  return copy;
}

export const copyInParts = (flat: Float32Array): Chunked<Float32Array> => copyWith(oneThread, flat);
