/** Slices of a flat, one for each worker of an exchange, of nearly equal length. Where they begin changes no bit. */

/** Returns which elements of an array are in slice `index` of `count`: from `start` to before `end`. */
export function sliceBounds(length: number, count: number, index: number): { readonly start: number; readonly end: number } {
  return { start: Math.floor((length * index) / count), end: Math.floor((length * (index + 1)) / count) };
}

/** How many elements of a slice are among the first `count` of the whole array. */
export function countInSlice({ start, end }: ReturnType<typeof sliceBounds>, count: number): number {
  return Math.min(Math.max(count - start, 0), end - start);
}

/** Least size of a segment, a message's part of a slice. Where latency takes the time, and not the bytes, shorter ones do not help. */
export const leastSegmentBytes = 32 * 1024;
/** Greatest size of a segment, which is held in memory whole. */
const longestSegmentBytes = 16 * 1024 * 1024;

/** How many segments each of `count` slices of an array has. A worker forwards a segment while it receives the next. */
export function segmentsOf(length: number, count: number, wanted: { readonly segments: number; readonly segmentBytes: number }): number {
  const bytes = (length * Float32Array.BYTES_PER_ELEMENT) / count;
  return Math.max(1, Math.min(wanted.segments, Math.floor(bytes / wanted.segmentBytes)), Math.ceil(bytes / longestSegmentBytes));
}

export function sliceOf(flat: Float32Array, count: number, index: number): Float32Array {
  const { start, end } = sliceBounds(flat.length, count, index);
  return flat.subarray(start, end);
}
