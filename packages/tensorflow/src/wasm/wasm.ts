/**
 * Backend `wasm`: TF.js's WebAssembly backend with SIMD and replaced kernels (`kernels/`), on
 * one thread. It runs wherever Node does.
 */
import { createRequire } from 'node:module';
import path from 'node:path';
import { LockstepError, memoryError, type Tf } from '@lockstep/shared';
import type * as TensorFlowWasm from '@tensorflow/tfjs-backend-wasm';
import type { Backend } from '../backend/backend.ts';
import { kernelCalls } from './kernel-calls.ts';
import { compileFunction, compileRecorded } from '../recording/compile.ts';
import { repairKernels } from './kernels/index.ts';
import { recycleTensorIds } from './kernels/tensor-ids.ts';

const packageName = '@tensorflow/tfjs-backend-wasm';
const require = createRequire(import.meta.url);

/**
 * Loads TF.js's WebAssembly backend. Throws `backend-unavailable` if the package is missing or its
 * WebAssembly does not start.
 */
export async function loadWasm(): Promise<Backend> {
  const tf = await startWasm();
  repairKernels(tf);
  recycleTensorIds(tf);
  const recorder = kernelCalls(tf);
  return {
    name: 'wasm',
    device: 'wasm (SIMD)',
    tf,
    compile: (eager) => compileRecorded(tf, eager, recorder),
    graphs: { hasStages: false, replay: (eager) => compileFunction(tf, eager, recorder) },
  };
}

/** Makes the backend known to TF.js, without starting it. */
export function registerWasm(): void {
  const wasm = require(packageName) as typeof TensorFlowWasm;
  // By default TF.js looks beside the calling script, which may be a bundle or in another package.
  wasm.setWasmPaths(`${path.dirname(require.resolve(packageName))}${path.sep}`);
}

async function startWasm(): Promise<Tf> {
  try {
    const tf = require('@tensorflow/tfjs') as Tf;
    registerWasm();
    if ((await tf.env().getAsync('WASM_HAS_SIMD_SUPPORT')) !== true)
      throw new Error('this JavaScript engine does not support WebAssembly SIMD');
    if (!(await withoutListeners(() => tf.setBackend('wasm'))))
      throw new Error("the backend's WebAssembly module did not start");
    return tf;
  } catch (cause) {
    const reason = cause instanceof Error ? cause.message.split('\n')[0] : String(cause);
    const isMissing = (cause as NodeJS.ErrnoException).code === 'MODULE_NOT_FOUND';
    const advice = isMissing ? "install Lockstep's packages again" : 'choose another --backend';
    const sentence = `backend wasm: cannot load ${packageName} (${reason}): ${advice}`;
    throw whyNoMemory() ?? new LockstepError('backend-unavailable', sentence, { cause });
  }
}

/** TF.js only logs why its backend has not started. Under `ulimit -v`, it has got no memory. */
function whyNoMemory(): LockstepError | undefined {
  const { WebAssembly } = globalThis as unknown as {
    readonly WebAssembly: { Memory: new (pages: { initial: number }) => object };
  };
  try {
    return void new WebAssembly.Memory({ initial: 1 });
  } catch (error) {
    return memoryError(error);
  }
}

/**
 * Removes the process listeners that `start` adds: Emscripten's would print 60 kB, a file of one
 * line, before any uncaught error.
 */
export async function withoutListeners<T>(start: () => Promise<T>): Promise<T> {
  const events = ['uncaughtException', 'unhandledRejection'] as const;
  const before = events.flatMap((event) => process.rawListeners(event));
  try {
    return await start();
  } finally {
    for (const event of events)
      for (const listener of process.rawListeners(event))
        if (!before.includes(listener))
          process.removeListener(event, listener as (...parameters: unknown[]) => void);
  }
}
