import { LockstepError } from './errors.ts';
import { unixAdvice } from './system.ts';

/**
 * Messages of failed allocations: of arrays, and of WebAssembly, which reserves gigabytes of
 * addresses for a little memory.
 */
const refusals = /allocation failed|(could not|cannot) allocate .*memory|out of memory/i;

/** Returns an error for people if an allocation failed; undefined for other errors. */
export function memoryError(error: unknown): LockstepError | undefined {
  const reason = error instanceof Error ? error.message.split('\n')[0]! : '';
  if (error instanceof LockstepError || !refusals.test(reason)) return undefined;
  const advice = unixAdvice(
    'Free memory, make the batch or the networks smaller, or raise the limit on address space (ulimit -v); where that must stay, set NODE_OPTIONS=--disable-wasm-trap-handler.',
    'Free memory, or make the batch or the networks smaller.',
  );
  const sentence = `Out of memory: an allocation failed (${reason.replace(/\.$/, '').slice(0, 200)}). ${advice}`;
  return new LockstepError('compute-failed', sentence, { cause: error });
}
