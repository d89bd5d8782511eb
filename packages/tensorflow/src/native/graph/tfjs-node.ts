/**
 * The internals of tfjs-node that compiled phases use: all its kernels call one of two methods, and
 * its addon can run SavedModels.
 */
import type { Tensor, Tf } from '@lockstep/shared';
import type { Addon } from '../binding/binding.ts';
import type { OpAttribute } from '../binding/operations.ts';
import type { Description } from '../binding/tensors.ts';
import type { Values } from '../../recording/recording.ts';

/**
 * An input of an op: a tensor, its description, or tfjs-node's Int64Scalar, which has no data id.
 */
export interface OpInput {
  readonly dataId?: object;
  readonly shape: readonly number[];
  readonly dtype: string;
  /** The low and the high 32 bits of an Int64Scalar, a 64-bit integer. */
  readonly valueArray?: Int32Array;
}

/**
 * Where a tensor's elements are: `values` in JavaScript until an operation first uses them, then in
 * the addon's tensor `id`.
 */
export interface TensorData {
  values: Values | null;
  id: number;
}

export interface NodeBackend {
  readonly binding: Addon;
  readonly tensorMap: { get(dataId: object): TensorData };
  getInputTensorIds(tensors: readonly OpInput[]): number[];
  createOutputTensor(description: Description): Tensor;
  executeSingleOutput(
    name: string,
    attributes: readonly OpAttribute[],
    inputs: readonly OpInput[],
  ): Tensor;
  executeMultipleOutputs(
    name: string,
    attributes: readonly OpAttribute[],
    inputs: readonly OpInput[],
    outputCount: number,
  ): Tensor[];
  read(dataId: object): Promise<unknown>;
  readSync(dataId: object): Values;
}

const members = [
  'getInputTensorIds',
  'createOutputTensor',
  'executeSingleOutput',
  'executeMultipleOutputs',
  'read',
  'readSync',
] as const;

/**
 * Returns the backend of `tf` with tfjs-node's internals. Throws a plain Error for another backend
 * or version.
 */
export function nodeBackendOf(tf: Tf): NodeBackend {
  const backend = tf.backend() as unknown as Partial<NodeBackend>;
  const missing = members.find((member) => typeof backend[member] !== 'function');
  if (missing !== undefined || typeof backend.binding?.runSavedModel !== 'function') {
    throw new Error(
      `Compiling a phase needs the backend of tfjs-node, but the backend '${tf.getBackend()}' has no ${missing ?? 'binding.runSavedModel'}`,
    );
  }
  return backend as NodeBackend;
}
