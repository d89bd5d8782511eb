/** A round's sums in the host's memory, as an all-reduce takes them. */
import { type Bounds, foldSums, type Rounded, roundedInSlice, sumInto } from '@lockstep/shared';
import type { Sums } from '../../mesh/sums.ts';
import type { GradientAnswer } from '../gradient-job.ts';

type Scratch = (index: number, length: number) => Float32Array;

/**
 * Creates scratch buffers, for adding two slices that both belong to other members and must not be
 * overwritten.
 */
export function createScratch(): Scratch {
  const flats: Float32Array[] = [];
  return (index, length) => {
    if ((flats[index]?.length ?? -1) < length) flats[index] = new Float32Array(length);
    return flats[index]!.subarray(0, length);
  };
}

/** Wraps a round's sums for the all-reduce, which writes the total over the first of them. */
export function sumsOnHost(
  {
    nodes,
    flats,
    pending,
    overlap,
  }: Pick<GradientAnswer, 'nodes' | 'flats' | 'pending' | 'overlap'>,
  rounded: Rounded,
  shardCount: number,
  scratch: Scratch,
): Sums {
  const slice = (index: number, { start, end }: Bounds): Float32Array =>
    flats[index]!.subarray(start, end);
  return {
    nodes,
    length: flats[0]!.length,
    rounded,
    pending,
    overlap,
    read: slice,
    reduce(bounds, others, into) {
      const own = nodes.map((node, index) => ({ node, flat: slice(index, bounds) }));
      const writable = new Set(own.map(({ flat }) => flat));
      const total = foldSums([...own, ...others], shardCount, (left, right) => {
        // An addition gives the same bits with its terms swapped.
        const [first, second] = writable.has(right) ? [right, left] : [left, right];
        const sum = writable.has(first) ? first : scratch(writable.size - own.length, first.length);
        sumInto(sum, [first, second], roundedInSlice(bounds, rounded));
        writable.add(sum);
        return sum;
      });
      into.set(total);
      if (total !== own[0]!.flat) own[0]!.flat.set(total);
    },
    placeOf: (bounds) => slice(0, bounds),
    write: (bounds, total) => slice(0, bounds).set(total),
    copied: async () => {},
  };
}
