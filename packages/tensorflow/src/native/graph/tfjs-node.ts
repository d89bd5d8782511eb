/**
 * The internals of tfjs-node that compiled phases use: all its kernels call one of two methods, and
 * its addon can run SavedModels.
 */
import type { Tensor, Tf } from '@lockstep/shared';
import type { OpAttribute } from '../binding/operations.ts';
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

export type { OpAttribute };

/**
 * Describes a tensor that tfjs-node's addon has computed. `createOutputTensor` makes a tensor of
 * TF.js from it.
 */
export type OutputDescription = object;

export interface Addon {
  readonly TF_Version: string;
  readonly TF_ATTR_STRING: number;
  readonly TF_ATTR_INT: number;
  readonly TF_ATTR_FLOAT: number;
  readonly TF_ATTR_BOOL: number;
  readonly TF_ATTR_TYPE: number;
  readonly TF_ATTR_SHAPE: number;
  readonly TF_FLOAT: number;
  readonly TF_INT32: number;
  readonly TF_STRING: number;
  isUsingGpuDevice(): boolean;
  createTensor(shape: readonly number[], type: number, values: unknown): number;
  deleteTensor(id: number): void;
  executeOp(
    name: string,
    attributes: readonly OpAttribute[],
    inputIds: readonly number[],
    outputCount: number,
  ): OutputDescription[];
  loadSavedModel(directory: string, tags: string, config?: Uint8Array): number;
  deleteSavedModel(id: number): void;
  /** Runs a graph that `loadSavedModel` has loaded. Names are comma-separated `node:output`. */
  runSavedModel(
    id: number,
    inputIds: readonly number[],
    inputNames: string,
    outputNames: string,
  ): OutputDescription[];
  /** Not in the addon that tfjs-node's own install script builds. */
  inspectSavedModel?(...run: Parameters<Addon['runSavedModel']>): Uint8Array;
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
  createOutputTensor(description: OutputDescription): Tensor;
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
