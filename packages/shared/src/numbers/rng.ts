/**
 * Counter-based randomness: every number is a pure function of (seed, stream, round, position), so
 * it does not matter who draws it, or when.
 *
 * The generator is Philox4x32-10 (Salmon, Moraes, Dror, Shaw: "Parallel random numbers: as easy as
 * 1, 2, 3", SC 2011); normals are Box & Muller's (1958). Both run in WebAssembly, with the same
 * bits on every machine and every Node. Normals use their own logarithm, sine and cosine:
 * ECMAScript leaves the bits of Math's to the engine, and Node's builds for macOS on ARM64 have
 * changed them (nodejs/node issues 56796 and 59095).
 */
import {
  type Coordinates,
  type Distribution,
  drawRows,
  drawWords,
  normalsOf,
} from './kernels/noise.ts';
import { elementCount } from './shape.ts';

/**
 * A stream of random numbers for each purpose. Declared inputs use `inputs + index`, layers
 * `layers + draw`.
 */
export const streams = {
  initialWeights: 0x1000,
  permutation: 0x2000,
  fingerprint: 0x3000,
  inputs: 0x4000,
  samples: 0x5000,
  layers: 0x6000,
  initialState: 0x7000,
  evaluations: 0x8000,
  texts: 0x9000,
  captions: 0xc000,
  audit: 0x10000,
} as const;

const sequenceLength = 256;

/** An endless sequence of random uint32, which is the same whenever (seed, stream, a, b) are. */
export function sequence(seed: number, stream: number, a: number, b: number): () => number {
  const coordinates = coordinatesOf(seed, stream, a, b);
  const words = new Uint32Array(sequenceLength);
  let drawn = 0;
  let used = sequenceLength;
  return () => {
    if (used === sequenceLength) {
      drawWords(words, coordinates, drawn / 4);
      drawn += sequenceLength;
      used = 0;
    }
    const word = words[used]!;
    used += 1;
    return word;
  };
}

/** A uniform random number in [0, 1) with 24 bits, which float32 holds exactly. */
export function uniform(next: () => number): number {
  return (next() >>> 8) * 2 ** -24;
}

/** Draws `count` standard normals in float64, from as many words of `next`. `count` is even. */
export function normals(next: () => number, count: number): Float64Array {
  const words = new Uint32Array(count);
  for (let index = 0; index < count; index += 1) words[index] = next();
  return normalsOf(words);
}

/** A random input of a recipe. `shape`: of one sample, without the batch axis. */
export interface RowSpec {
  readonly shape: readonly number[];
  readonly distribution: Distribution;
}

/**
 * Draws rows of a recipe's random input, from batch position `start` on. Each depends on (seed,
 * stream, round, position) alone.
 */
export function inputRows(
  spec: RowSpec,
  seed: number,
  stream: number,
  round: number,
  start: number,
  count: number,
): Float32Array {
  const length = elementCount(spec.shape);
  const rows = new Float32Array(count * length);
  drawRows(rows, spec.distribution, length, coordinatesOf(seed, stream, round, start));
  return rows;
}

/** A random order of the numbers 0..length-1 (Fisher & Yates). */
export function permutation(
  seed: number,
  stream: number,
  epoch: number,
  length: number,
): Uint32Array {
  const next = sequence(seed, stream, epoch, 0);
  const order = new Uint32Array(length);
  for (let index = 0; index < length; index += 1) order[index] = index;
  for (let last = length - 1; last > 0; last -= 1) {
    const chosen = below(next, last + 1);
    const moved = order[last]!;
    order[last] = order[chosen]!;
    order[chosen] = moved;
  }
  return order;
}

/** A random integer in [0, bound), without bias, by rejection. */
function below(next: () => number, bound: number): number {
  for (;;) {
    const word = next();
    // As `word % bound`, which V8 leaves to C's slow fmod for numbers of 2^31 and more.
    const multiple = Math.floor(word / bound) * bound;
    if (multiple + bound <= 2 ** 32) return word - multiple;
  }
}

/**
 * The key and counter of Philox. A seed is a safe integer of at least 0: its low and high words are
 * the key.
 */
export function coordinatesOf(seed: number, stream: number, a: number, b: number): Coordinates {
  return { key: [seed, Math.floor(seed / 2 ** 32)], counter: [a, b, stream] };
}
