import { availableParallelism } from 'node:os';
import type { BackendChoice, Tf } from '@lockstep/shared';
import { loadBackend, ownLoaders } from './index.ts';
import { loadTensorflow } from './tensorflow.ts';

export interface TensorFlowOptions {
  /** What TF.js computes with. Default: `auto`, the first that works of an NVIDIA GPU, TensorFlow on the CPU, and WebAssembly. */
  readonly backend?: BackendChoice;
  readonly gpu?: number;
}

/**
 * Loads TF.js and returns it as `tf`, which computes with all cores. Throws LockstepError `backend-unavailable` or `gpu-unavailable`.
 *
 * @example
 * import { loadTensorFlow } from 'lockstep';
 *
 * const tf = await loadTensorFlow({ backend: 'wasm' });
 * tf.matMul(tf.ones([2, 3]), tf.ones([3, 2])).print();
 */
export async function loadTensorFlow({ backend: choice = 'auto', gpu }: TensorFlowOptions = {}): Promise<Tf> {
  const loaders = { ...ownLoaders, tensorflow: () => loadTensorflow(availableParallelism()) };
  const { backend } = await loadBackend(choice, gpu === undefined ? undefined : String(gpu), loaders);
  return backend.tf;
}
