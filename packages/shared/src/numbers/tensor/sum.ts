/**
 * The only function that adds gradients on a processor, in workers and in the coordinator.
 * `tree-sum.ts` decides the order.
 *
 * TensorFlow flushes denormals to zero, where V8 and WebAssembly follow IEEE 754. A GPU gives the
 * same bits only after `flushTiny`.
 *
 * An addition in float32 gives the bits of a plain JavaScript loop, which adds in float64 and
 * rounds to float32 when it stores: rounding twice is innocuous here (Figueroa, "When is double
 * rounding innocuous?", 1995), since 53 >= 2 * 24 + 2 bits, for +, -, *, / and square root,
 * denormals and overflow included. Only the payload bits of a NaN are unspecified; totals that are
 * not finite are never applied.
 */
import { sumPart } from '../kernels/sums.ts';
import { atOnce, type Chunked } from '../chunked.ts';
import { oneThread } from '../share.ts';
import { notRounded } from '../wire-format.ts';

/**
 * Adds arrays: target[i] = sources[0][i] + sources[1][i] + ..., from the left, each sum rounded to
 * float32. Each sum is then rounded as `rounded` says, as the sources must be already. The target
 * may be the first source. Throws, and changes nothing, if it is another source, or the lengths
 * differ.
 */
export function sumInto(
  target: Float32Array,
  sources: readonly [Float32Array, ...Float32Array[]],
  rounded = notRounded,
): void {
  atOnce(sumInParts(target, sources, rounded));
}

/** Adds arrays as `sumInto` does, in parts, which `threads` may share. */
export function* sumInParts(
  target: Float32Array,
  sources: readonly [Float32Array, ...Float32Array[]],
  rounded = notRounded,
  threads = oneThread,
): Chunked<void> {
  const wrong = sources.find((source) => source.length !== target.length);
  if (wrong !== undefined)
    throw new Error(
      `sumInto: cannot add an array of ${wrong.length} elements to one of ${target.length}`,
    );
  if (sources.indexOf(target, 1) !== -1)
    throw new Error(
      'sumInto: the target may be only the first of the sources, since it is overwritten during the sum',
    );
  const work = (start: number, end: number): void => sumPart(target, sources, rounded, start, end);
  yield* threads.share(target.length, work, { do: 'sum', flats: [target, ...sources], rounded });
}

/**
 * A float32 of this size or more is a multiple of the smallest normal number, 2^-126. So is every
 * sum of such: none is a denormal.
 */
export const smallestAddend = 2 ** -103;

/** Sets the elements below `smallestAddend` to zero. */
export function flushTiny(flat: Float32Array): void {
  for (let index = 0; index < flat.length; index += 1)
    if (Math.abs(flat[index]!) < smallestAddend) flat[index] = 0;
}
