/**
 * Runs sweeps as machine code, in place on any array. The compiler is in a package above this one,
 * so a program hands it in. Its other threads are told where the code lies.
 */
import { loadKoffi } from '../../program/koffi.ts';
import { lanes } from './module.ts';
import { maximumArrays, type Sweep } from './sweep.ts';

/**
 * Returns the address of a function that `compileSweep` of `@lockstep/compiler` has written, or
 * undefined if this machine cannot run it. `squares` stands for `addSquares` of the kernels.
 */
export type SweepCompiler = (sweep: Sweep | 'squares') => number | undefined;

/** The addresses of compiled sweeps, by name. */
export type Routines = ReadonlyMap<string, number>;

const addresses = new Map<string, number>();
export const routines: Routines = addresses;

let compile: SweepCompiler | undefined;

/** Without a compiler, sweeps run in WebAssembly. */
export function useSweepCompiler(compiler: SweepCompiler | undefined): void {
  compile = compiler;
  addresses.clear();
}

/** Lets this thread call what another thread of the process has compiled. */
export function adoptRoutines(others: Routines): void {
  for (const [name, address] of others) addresses.set(name, address);
}

let koffi: ReturnType<typeof loadKoffi>;
const functions = new Map<number, (words: BigUint64Array) => void>();
let words: BigUint64Array | undefined;

function functionFor(sweep: Sweep | 'squares'): ((words: BigUint64Array) => void) | undefined {
  const name = sweep === 'squares' ? sweep : sweep.name;
  const address = addresses.get(name) ?? compile?.(sweep);
  if (address === undefined) return undefined;
  addresses.set(name, address);
  if (koffi === undefined) {
    koffi = loadKoffi()!;
    // koffi makes a thread's stack for calls only when a library is loaded, and crashes without it.
    koffi.load(null);
  }
  if (!functions.has(address))
    functions.set(address, koffi.decode(BigInt(address), koffi.proto('void', ['void *'])));
  return functions.get(address);
}

/**
 * Runs a sweep on the whole vectors from element `start` to `end`, if there is machine code for it.
 * Returns the element at which it has stopped. Throws if an array does not have these elements.
 */
export function runMachineCode(
  sweep: Sweep,
  flats: readonly Float32Array[],
  constants: Float32Array,
  start: number,
  end: number,
): number {
  const count = end - start - ((end - start) % lanes);
  if (!(start >= 0 && flats.every(({ length }) => end <= length)))
    throw new RangeError(`an array of a sweep lacks the elements ${start} to ${end}`);
  const call = count > 0 ? functionFor(sweep) : undefined;
  if (call === undefined) return start;
  words ??= new BigUint64Array(2 + maximumArrays);
  words[0] = BigInt(count);
  // An address is never kept: the array's memory may have been freed since the last call.
  for (const [index, flat] of flats.entries())
    words[1 + index] = koffi!.address(flat) + BigInt(4 * start);
  words[1 + flats.length] = koffi!.address(constants);
  call(words);
  return start + count;
}

/**
 * Returns a function that adds the squares of the whole vectors from element `start` to `end` to the
 * eight `sums`, and returns the element at which it has stopped. Undefined without machine code. The
 * function holds addresses, so it must not be kept. A norm calls it for each of its short blocks,
 * for which `runMachineCode` would take half as long again.
 */
export function squaresInMachineCode(
  flat: Float32Array,
  sums: Float64Array,
): ((start: number, end: number) => number) | undefined {
  const call = flat.length >= lanes ? functionFor('squares') : undefined;
  if (call === undefined) return undefined;
  const own = (words ??= new BigUint64Array(2 + maximumArrays));
  const [first, sumsAt] = [koffi!.address(flat), koffi!.address(sums)];
  return (start, end) => {
    const count = end - start - ((end - start) % lanes);
    if (count === 0) return start;
    own[0] = BigInt(count);
    own[1] = first + BigInt(4 * start);
    own[2] = sumsAt;
    call(own);
    return start + count;
  };
}
