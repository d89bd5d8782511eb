/**
 * Keeps `wasm` beside the backend that a program has chosen, since tracing needs it. TF.js moves a
 * tensor to the backend that uses it, and back.
 */
import type { Tf } from '@lockstep/shared';
import { repairKernels } from './kernels/index.ts';
import { recycleTensorIds } from './kernels/tensor-ids.ts';
import { registerWasm, withoutListeners } from './wasm.ts';

interface Engine {
  backendName: string;
  backendInstance: object;
  readonly registry: Record<string, object | undefined>;
}

const engineOf = (tf: Tf): Engine => tf.engine() as unknown as Engine;

export const hasWasm = (tf: Tf): boolean => engineOf(tf).registry['wasm'] !== undefined;

/** Has TF.js compute with `wasm` during synchronous code, so that no other code notices it. */
export function onWasm<Result>(tf: Tf, run: () => Result): Result {
  const engine = engineOf(tf);
  const { backendName, backendInstance } = engine;
  engine.backendName = 'wasm';
  engine.backendInstance = engine.registry['wasm']!;
  try {
    return run();
  } finally {
    engine.backendName = backendName;
    engine.backendInstance = backendInstance;
  }
}

/** While `tf.setBackend` or `tf.findBackend` waits for a backend, the program's operations would fail. */
export async function startWasmBeside(tf: Tf): Promise<void> {
  if (hasWasm(tf)) return;
  registerWasm();
  const backend = await withoutListeners(async () => tf.findBackendFactory('wasm')());
  // Another call has been faster.
  if (hasWasm(tf)) return;
  engineOf(tf).registry['wasm'] = backend;
  onWasm(tf, () => {
    for (const { setupFunc } of tf.getKernelsForBackend('wasm')) setupFunc?.(backend);
    repairKernels(tf);
    recycleTensorIds(tf);
  });
}
