/** Which elements of a round's sums travel in which message. */
import {
  type Bounds,
  bucketCount,
  roundedInSlice,
  segmentsOf,
  sliceBounds,
} from '@lockstep/shared';
import type { Group, Slice } from './group.ts';
import type { Sums } from './sums.ts';

export type Slicing = ReturnType<typeof createSlicing>;

/**
 * `index` tells slices apart: a small model has empty slices with equal bounds, and each needs its
 * own buffer.
 */
interface SliceBounds extends Bounds {
  readonly index: number;
}

/**
 * Cuts the sums into segments, and each segment into a slice for each member. With buckets, no
 * segment reaches from one into the next.
 */
export function createSlicing(group: Group, sums: Sums, hasBuckets: boolean) {
  const { size } = group;
  const { length } = sums;
  const least = segmentsOf(length, size, group.segmentBytes);
  const count = hasBuckets ? Math.max(bucketCount, least) : least;
  const segments = Array.from({ length: count }, (_, segment) => segment);
  const rangeOf = (segment: number): Bounds => sliceBounds(length, count, segment);
  const boundsOf = (member: number, segment: number): SliceBounds => {
    const index = segment * size + member;
    return { ...sliceBounds(length, size * count, index), index };
  };
  const sliceAt = (
    bounds: SliceBounds,
    name: string,
    fill: (buffer: () => Float32Array) => Float32Array,
  ): Slice => {
    const key = `${name}, slice ${bounds.index}, ${bounds.start} to ${bounds.end} of ${length}`;
    return {
      key,
      flat: fill(() => group.buffer(key, bounds.end - bounds.start)),
      rounded: roundedInSlice(bounds, sums.rounded),
    };
  };
  return { segments, rangeOf, boundsOf, sliceAt };
}
