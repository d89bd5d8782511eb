import { runMachineCode } from './machine-code.ts';
import { runInWasm } from './sweep-wasm.ts';
import type { Sweep } from './sweep.ts';

/**
 * Runs a sweep from element `start` to `end` of its arrays. Machine code takes the whole vectors, if
 * this process has any, and WebAssembly the rest.
 */
export function runSweep(
  sweep: Sweep,
  flats: readonly Float32Array[],
  constants: Float32Array,
  start: number,
  end: number,
): void {
  const done = runMachineCode(sweep, flats, constants, start, end);
  if (done < end) runInWasm(sweep, flats, constants, done, end);
}
