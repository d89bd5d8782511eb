/**
 * Random numbers from the kernels, drawn piece by piece in one small WebAssembly memory per
 * process, and copied out.
 */
import { createKernels } from './module.ts';

/** How random numbers are distributed. `normal`: mean 0, deviation 1. `uniform`: [0, 1). */
export type Distribution = 'normal' | 'uniform';

/**
 * Key and counter of the generator Philox, modulo 2^32. The counter's first word, missing here,
 * counts blocks of four random words.
 */
export interface Coordinates {
  readonly key: readonly [number, number];
  readonly counter: readonly [second: number, third: number, fourth: number];
}

/**
 * Random words drawn at a time: whole groups of 16, which kernels write, and few enough for the
 * processor's first cache.
 */
const pieceLength = 2048;

function createMemory() {
  const { kernels, buffer } = createKernels(
    pieceLength * (8 + 4 + 4) + 16,
    'Memory for random numbers',
  );
  return {
    kernels,
    normals: new Float64Array(buffer, 0, pieceLength),
    words: new Uint32Array(buffer, pieceLength * 8, pieceLength),
    // Followed by 16 bytes, since kernels write whole groups of 4.
    rows: new Float32Array(buffer, pieceLength * 12, pieceLength),
  };
}

let made: ReturnType<typeof createMemory> | undefined;

/**
 * The memory in which this process draws random numbers. Its users write before they read, and call
 * nothing else in between.
 */
const memory = () => (made ??= createMemory());

/** Fills `target` with random words, from the block `block` of the generator on. */
export function drawWords(target: Uint32Array, coordinates: Coordinates, block: number): void {
  const { words } = memory();
  for (let start = 0; start < target.length; start += pieceLength) {
    const count = Math.min(pieceLength, target.length - start);
    fillWords(count, coordinates, 0, block + start / 4);
    target.set(words.subarray(0, count), start);
  }
}

/** Turns an even number of random words into as many standard normals in float64. */
export function normalsOf(source: Uint32Array): Float64Array {
  const { kernels, words, normals } = memory();
  const target = new Float64Array(source.length);
  for (let start = 0; start < source.length; start += pieceLength) {
    const count = Math.min(pieceLength, source.length - start);
    words.set(source.subarray(start, start + count));
    kernels.normals(normals.byteOffset, words.byteOffset, count);
    target.set(normals.subarray(0, count), start);
  }
  return target;
}

/**
 * Fills `target` with rows of `length` random numbers. Row i begins with block 0 and adds i to the
 * counter's third word.
 */
export function drawRows(
  target: Float32Array,
  distribution: Distribution,
  length: number,
  first: Coordinates,
): void {
  const { kernels, words, normals, rows } = memory();
  let done = 0;
  let held = 0;
  const copyOut = (): void => {
    target.set(rows.subarray(0, held), done);
    done += held;
    held = 0;
  };
  for (let row = 0; done + held < target.length; row += 1) {
    for (let column = 0; column < length; column += pieceLength) {
      const count = Math.min(pieceLength, length - column);
      if (held + count > pieceLength) copyOut();
      const address = rows.byteOffset + held * 4;
      fillWords(count, first, row, column / 4);
      if (distribution === 'uniform') {
        kernels.uniforms(address, words.byteOffset, count);
      } else {
        kernels.normals(normals.byteOffset, words.byteOffset, count);
        kernels.narrow(address, normals.byteOffset, count);
      }
      held += count;
    }
  }
  copyOut();
}

function fillWords(count: number, { key, counter }: Coordinates, row: number, block: number): void {
  const { kernels, words } = memory();
  kernels.words(
    words.byteOffset,
    count,
    block,
    counter[0],
    counter[1] + row,
    counter[2],
    key[0],
    key[1],
  );
}
