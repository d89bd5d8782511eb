/**
 * Lockstep's kernels (`packages/shared/assembly`) as functions over a memory that never grows, so
 * that views of its buffer stay valid.
 */
import { LockstepError } from '../../program/errors.ts';
import { type Kernels, kernelsBase64 } from './kernels.wasm.ts';

export type { Kernels };

/** How many numbers a kernel computes at a time. */
export const lanes = 8;

const pageBytes = 65_536;
/** The most that a memory of WebAssembly holds. */
export const maximumBytes = 65_536 * pageBytes;

/** WebAssembly's interface: TypeScript declares it only among the browser's types. */
interface Engine {
  readonly Module: new (bytes: Uint8Array) => object;
  readonly Memory: new (pages: { readonly initial: number; readonly maximum: number }) => {
    readonly buffer: ArrayBuffer;
  };
  readonly Instance: new (module: object, imports: object) => { readonly exports: object };
}

const engine = (): Engine =>
  (globalThis as unknown as { readonly WebAssembly: Engine }).WebAssembly;
let compiled: object | undefined;

/**
 * Creates Lockstep's WebAssembly kernels over a new memory of at least `byteLength` bytes, all
 * zero. `content` names the memory in errors. Throws `recipe-invalid` above 4 GiB, `compute-failed`
 * if the machine lacks the memory, and `backend-unavailable` without SIMD.
 */
export function createKernels(byteLength: number, content: string) {
  const gibibytes = `${(byteLength / 2 ** 30).toFixed(1)} GiB`;
  if (byteLength > maximumBytes) {
    throw new LockstepError(
      'recipe-invalid',
      `${content} takes ${gibibytes}, more than the limit of 4 GiB. Make the network smaller.`,
    );
  }
  const pages = Math.ceil(byteLength / pageBytes);
  try {
    const memory = new (engine().Memory)({ initial: pages, maximum: pages });
    return { kernels: kernelsOver(memory), memory, buffer: memory.buffer };
  } catch (cause) {
    if (!(cause instanceof RangeError)) throw cause;
    const advice =
      'Free memory, or make the network smaller. Under a limit on address space (ulimit -v), set NODE_OPTIONS=--disable-wasm-trap-handler.';
    const sentence = `${content} takes ${gibibytes}, which this machine cannot allocate (${cause.message}). ${advice}`;
    throw new LockstepError('compute-failed', sentence, { cause });
  }
}

/**
 * Creates the kernels over a memory that other code uses too. They write only to the addresses that
 * they are given.
 */
export function kernelsOver(memory: object): Kernels {
  compiled ??= compileKernels(
    Uint8Array.from(atob(kernelsBase64), (character) => character.charCodeAt(0)),
  );
  return instantiateOver(compiled, memory) as Kernels;
}

/** Returns the exports of a compiled module that imports `env.memory`. */
export function instantiateOver(module: object, memory: object): object {
  return new (engine().Instance)(module, { env: { memory } }).exports;
}

/**
 * Compiles the kernels' WebAssembly module. Throws `backend-unavailable` if the engine rejects it.
 */
export function compileKernels(bytes: Uint8Array): object {
  try {
    return new (engine().Module)(bytes);
  } catch (cause) {
    const sentence =
      "Lockstep's arithmetic needs WebAssembly with SIMD, which does not start here. Use Node 20 or later, without --jitless, on ARM64 or on x86-64 with SSE 4.1.";
    throw new LockstepError('backend-unavailable', sentence, { cause });
  }
}

export function wholeLanes(count: number): number {
  return Math.ceil(count / lanes) * lanes;
}
