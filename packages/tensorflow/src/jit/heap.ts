/** The memory of `wasm`, in which a plan finds its inputs and leaves its results. */
import {
  commandFor,
  elementCount,
  LockstepError,
  msg,
  option,
  type Tensor,
  type Tf,
} from '@lockstep/shared';
import type { TensorInfo } from '@tensorflow/tfjs';
import type { BackendWasm } from '@tensorflow/tfjs-backend-wasm';
import { type Bound, boundArray } from './runtime/executable.ts';
import { smallerShards } from './runtime/memory.ts';
import type { SystemCalls } from './runtime/system-calls.ts';
import { openBorrowing } from './borrow.ts';

/** Emscripten's names for the memory and its allocator. */
interface Emscripten {
  readonly HEAPU8: Uint8Array;
  _malloc: (bytes: number) => number;
  _free: (offset: number) => void;
}

const lineBytes = 64;

export type Heap = ReturnType<typeof openHeap>;

export function openHeap(tf: Tf, calls: SystemCalls) {
  const backend = tf.backend() as BackendWasm;
  const wasm = backend.wasm as unknown as Emscripten;
  alignTensors(wasm);
  const borrowing = openBorrowing(tf, backend);
  const { borrow, arrayOf } = borrowing;
  let known: Uint8Array | undefined;
  let start = 0;

  /** The memory may move when it grows. */
  function addressOf({ dataId }: TensorInfo): number {
    if (known !== wasm.HEAPU8) start = calls.addressOf((known = wasm.HEAPU8));
    return start + backend.getMemoryOffset(dataId);
  }

  /** Makes a tensor with undefined content. */
  const allocate = (shape: readonly number[], dtype: string): TensorInfo =>
    backend.makeOutput([...shape], dtype as TensorInfo['dtype']);

  /** Copies a tensor into one of another dtype. A plan has a bool as a float32. */
  function convert(info: TensorInfo, dtype: 'bool' | 'float32'): TensorInfo {
    const converted = allocate(info.shape, dtype);
    backend.typedArrayFromHeap(converted).set(backend.typedArrayFromHeap(info));
    return converted;
  }

  const bindArray = (values: Float32Array | Int32Array): Bound => boundArray(calls, values);

  return {
    ...borrowing,
    backend,
    calls,
    addressOf,
    allocate,
    convert,
    release: ({ dataId }: TensorInfo): void => void backend.disposeData(dataId),
    bindArray,
    bind(info: TensorInfo): Bound {
      const borrowed = arrayOf(info);
      return borrowed
        ? bindArray(borrowed)
        : { address: () => addressOf(info), size: elementCount(info.shape), tensor: info };
    },
    /** As `Jit.tensorOver`. A small array is copied, and so is one whose vectors would lie across cache lines. */
    tensorOver: (values: Float32Array, shape: readonly number[]): Tensor =>
      values.length >= 4096 && calls.addressOf(values) % lineBytes === 0
        ? borrow(values, shape)
        : tf.tensor(values, [...shape]),
    floatsOf: (info: TensorInfo): Float32Array => backend.typedArrayFromHeap(info) as Float32Array,
  };
}

/** The error for a model that `jit` cannot hold. A worker that is started again would not hold it either. */
export const beyondLimit = (sentence: string): LockstepError =>
  new LockstepError(
    'backend-unavailable',
    msg`${sentence} ${smallerShards()}; or ${option({ backend: 'tensorflow' })}, which '${commandFor('lockstep-native')}' installs.`,
  );

const aligned = new WeakSet<object>();

/**
 * Has large tensors begin at a cache line: a vector that lies across two takes twice as long to load.
 * An allocation that fails throws.
 */
function alignTensors(wasm: Emscripten): void {
  if (aligned.has(wasm)) return;
  aligned.add(wasm);
  // Emscripten's functions replace themselves when they are first called.
  wasm._free(wasm._malloc(0));
  const { _malloc: allocate, _free: release } = wasm;
  const starts = new Map<number, number>();
  wasm._malloc = (bytes) => {
    const isLarge = bytes >= 1024;
    // An address above 2 GiB comes as a negative number.
    const start =
      bytes >= 2 ** 32 - lineBytes ? 0 : allocate(isLarge ? bytes + lineBytes : bytes) >>> 0;
    // TF.js would write at the address 0.
    if (start === 0)
      throw beyondLimit(
        'The model needs more than the 4 GiB that the backend jit has for weights, inputs and gradients.',
      );
    if (!isLarge) return start;
    const offset = Math.ceil(start / lineBytes) * lineBytes;
    if (offset !== start) starts.set(offset, start);
    return offset;
  };
  wasm._free = (offset) => {
    release(starts.get(offset >>> 0) ?? offset);
    starts.delete(offset >>> 0);
  };
}
