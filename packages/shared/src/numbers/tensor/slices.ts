/**
 * Slices of a flat, one for each member of a loan, of nearly equal length. They hold whole blocks
 * with a scale, so where they begin changes no bit.
 */
import { type Rounded, scaledBlock, wireBytes, type WireFormat } from '../wire-format.ts';

/** The elements of an array from `start` to before `end`. */
export interface Bounds {
  readonly start: number;
  readonly end: number;
}

/** Returns which elements of an array are in slice `index` of `count`. */
export function sliceBounds(length: number, count: number, index: number): Bounds {
  const blocks = Math.ceil(length / scaledBlock);
  const startOf = (slice: number): number =>
    Math.min(length, scaledBlock * Math.floor((blocks * slice) / count));
  return { start: startOf(index), end: startOf(index + 1) };
}

/** The rounded part of a slice, from that of the whole array. */
export function roundedInSlice({ start, end }: Bounds, { format, count }: Rounded): Rounded {
  return { format, count: Math.min(Math.max(count - start, 0), end - start) };
}

/**
 * Least size of a segment, a message's part of a slice. Where latency takes the time, and not the
 * bytes, shorter ones do not help.
 */
const leastMessageBytes = 256 * 1024;

/** The bytes in memory of the shortest segment: more, if fewer of them travel. */
export const leastSegmentBytes = (wire?: WireFormat): number =>
  Math.floor((4 * leastMessageBytes) / wireBytes(wire).gradient);

/** The same in shared memory: a GPU copies this much in the time that a message takes the host. */
export const leastSharedSegmentBytes = 2 * 1024 * 1024;

/**
 * Time of a mesh's round that no faster link saves: that of its many messages
 * (test/bench/README.md, `links` at 1 Gbit/s).
 */
export const meshRoundSeconds = 0.02;

/** Greatest size of a segment, which is held in memory whole. */
const longestSegmentBytes = 16 * 1024 * 1024;

/**
 * Most segments of a slice, unless they would be too long. The first and the last of them overlap
 * with no other.
 */
const mostSegments = 8;

/**
 * How many segments each of `count` slices of an array has. A member adds one while it receives the
 * next.
 */
export function segmentsOf(length: number, count: number, leastBytes: number): number {
  const bytes = (length * Float32Array.BYTES_PER_ELEMENT) / count;
  return Math.max(
    1,
    Math.min(mostSegments, Math.floor(bytes / leastBytes)),
    Math.ceil(bytes / longestSegmentBytes),
  );
}
