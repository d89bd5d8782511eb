/**
 * Implements the interface of tfjs-node's addon on TensorFlow's C interface through koffi: nothing
 * is compiled.
 */
import type { Tensor, Tf } from '@lockstep/shared';
import { attributeTypes, dataTypes, type Pointer } from './c-api.ts';
import { createSessions, type Sessions } from './graphs.ts';
import { execute, type OpAttribute } from './operations.ts';
import { openRuntime, type Runtime } from './runtime.ts';
import { createTensors, type Description, type Tensors } from './tensors.ts';

type Constants = Readonly<Record<keyof typeof dataTypes | keyof typeof attributeTypes, number>>;

/** What the addon that tfjs-node's own install script builds has too. */
export type Addon = Omit<
  Binding,
  'runtime' | 'tensors' | 'loadGraphDef' | 'inspectSavedModel' | 'prepareRun'
>;

export interface Binding extends Constants, Sessions {
  /** The library and the eager context, for who calls further functions of TensorFlow. */
  readonly runtime: Runtime;
  readonly tensors: Tensors;
  readonly TF_Version: string;
  readonly isUsingGpuDevice: () => boolean;
  readonly createTensor: Tensors['create'];
  readonly tensorDataSync: Tensors['read'];
  readonly deleteTensor: Tensors['remove'];
  readonly getNumOfTensors: Tensors['count'];
  readonly executeOp: (
    name: string,
    attributes: readonly OpAttribute[],
    inputIds: readonly number[],
    outputCount: number,
  ) => Description[];
}

/** Loads TensorFlow from its libraries (see `openCApi`), once in a process. */
export function openBinding(libraries: readonly string[]): Binding {
  const runtime = openRuntime(libraries);
  const tensors = createTensors(runtime);
  return {
    ...dataTypes,
    ...attributeTypes,
    ...createSessions(runtime, tensors),
    runtime,
    tensors,
    TF_Version: runtime.c.TF_Version(),
    isUsingGpuDevice: () => runtime.gpu !== undefined,
    createTensor: tensors.create,
    tensorDataSync: tensors.read,
    deleteTensor: tensors.remove,
    getNumOfTensors: tensors.count,
    executeOp(name, attributes, inputIds, outputCount) {
      const inputs = inputIds.map(tensors.get);
      return execute(runtime, name, attributes, inputs, outputCount).map((handle) =>
        tensors.adopt(handle, inputs),
      );
    },
  };
}

interface BoundBackend {
  readonly binding: Binding;
  getInputTensorIds(tensors: readonly Tensor[]): number[];
}

/**
 * The binding that `tf` computes with. Undefined on other backends, and on the addon that
 * tfjs-node's own install script builds.
 */
export function bindingOf(tf: Tf): Binding | undefined {
  const { binding } = tf.backend() as { readonly binding?: Partial<Binding> };
  return binding?.runtime === undefined ? undefined : (binding as Binding);
}

/**
 * The TFE_TensorHandle of a tensor, valid until that is disposed. One that is still in JavaScript
 * goes to the device first.
 */
export function tensorHandle(tf: Tf, tensor: Tensor): Pointer {
  const backend = tf.backend() as unknown as BoundBackend;
  return backend.binding.tensors.get(backend.getInputTensorIds([tensor])[0]!).handle;
}

/**
 * Returns a function that fills an array with the elements of a float32 tensor on the CPU, from
 * `start` on, for as long as the tensor lives.
 */
export function readerOf(tf: Tf, tensor: Tensor): (into: Float32Array, start: number) => void {
  const backend = tf.backend() as unknown as BoundBackend;
  const { c, status, checked, copy } = backend.binding.runtime;
  const { handle, borrowed } = backend.binding.tensors.get(backend.getInputTensorIds([tensor])[0]!);
  // A tensor may lie in the array of an input, which its owner frees earlier.
  const values = borrowed && tensor.dataSync<'float32'>().slice();
  const address = checked(c.TFE_TensorHandleDevicePointer(handle, status));
  return (into, start) => {
    const end = start + into.length;
    if (tensor.isDisposed || tensor.dtype !== 'float32' || end > tensor.size)
      throw new Error(`The tensor has no float32 elements from ${start} to ${end}`);
    if (values) into.set(values.subarray(start, end));
    else if (end > start) copy(into, address + BigInt(4 * start), into.byteLength);
  };
}

/** TensorFlow reads an array in place if it begins at a multiple of so many elements. */
const alignment = 16;

/**
 * Returns a function that copies float32 tensors on the CPU, one of each of these sizes, to memory
 * that goes back to the system when the copies are gone. What TensorFlow allocates stays in its
 * pool for as long as the process lives.
 */
export function outsidePool(tf: Tf, sizes: readonly number[]): (tensor: Tensor) => Tensor {
  const padded = (size: number): number => Math.ceil(size / alignment) * alignment;
  const memory = new Float32Array(sizes.reduce((sum, size) => sum + padded(size), alignment));
  const address = bindingOf(tf)!.runtime.addressOf(memory);
  let start = alignment - Number((address / 4n) % BigInt(alignment));
  return (tensor) => {
    const values = memory.subarray(start, start + tensor.size);
    start += padded(tensor.size);
    readerOf(tf, tensor)(values, 0);
    return tf.tensor(values, tensor.shape);
  };
}
