/**
 * Tensors whose elements stay where they are, outside the memory of `wasm`. Weights change in every
 * round, and copying them would take a small model longer than its forward pass. Generated code reads
 * them in place, and they are copied only once a kernel of `wasm` asks for them. A tensor that
 * repeats one number gets its memory in the same way, and so does one that lies on a GPU.
 */
import { elementCount, type Tensor, type Tf } from '@lockstep/shared';
import type { TensorInfo } from '@tensorflow/tfjs';
import type { BackendWasm } from '@tensorflow/tfjs-backend-wasm';

export interface Borrowing {
  /** The array must not change while the tensor is used. */
  readonly borrow: (values: Float32Array, shape: readonly number[]) => Tensor;
  /** The array of a tensor that is borrowed, and has not been copied. */
  readonly arrayOf: (info: TensorInfo) => Float32Array | undefined;
  /** Makes a tensor whose elements are all this float32. */
  readonly repeat: (value: number, shape: readonly number[]) => TensorInfo;
  /** The number of such a tensor, as long as it has no memory. */
  readonly repeatedOf: (info: TensorInfo) => number | undefined;
  /** Has a float32 tensor get its elements from `read`, when a kernel of `wasm` next asks for them. */
  readonly readLater: (info: Pick<TensorInfo, 'dataId'>, read: () => Float32Array) => void;
  /** Gives a tensor its memory now. That may move the heap, which a running kernel would miss. */
  readonly load: (info: TensorInfo) => void;
}

const opened = new WeakMap<BackendWasm, Borrowing>();

export function openBorrowing(tf: Tf, backend: BackendWasm): Borrowing {
  const known = opened.get(backend);
  if (known !== undefined) return known;
  const deferred = new WeakMap<object, Float32Array | number | (() => Float32Array)>();
  const { dataIdMap } = backend;
  const find = dataIdMap.get.bind(dataIdMap);
  let isCounting = false;

  // Every kernel finds its inputs through this map.
  dataIdMap.get = (dataId) => {
    const source = isCounting ? undefined : deferred.get(dataId);
    if (source === undefined) return find(dataId);
    const { shape, refCount } = find(dataId);
    const read = typeof source === 'function' ? source() : source;
    const values =
      typeof read === 'number' ? new Float32Array(elementCount(shape)).fill(read) : read;
    deferred.delete(dataId);
    backend.disposeData(dataId, true);
    backend.move(dataId, values, shape, 'float32', refCount);
    return find(dataId);
  };
  // TF.js takes the heap before it looks the tensor up, which may make the heap grow.
  const view = backend.typedArrayFromHeap.bind(backend);
  backend.typedArrayFromHeap = (info) => (dataIdMap.get(info.dataId), view(info));
  // Reference counting uses the map too, but reads no element.
  for (const name of ['incRef', 'refCount', 'disposeData'] as const) {
    const method = backend[name].bind(backend) as (...given: unknown[]) => never;
    backend[name] = (...given: unknown[]) => {
      isCounting = true;
      try {
        return method(...given);
      } finally {
        isCounting = false;
      }
    };
  }

  function defer(source: Float32Array | number, shape: readonly number[]): TensorInfo {
    const info = backend.makeOutput([...shape], 'float32', 0);
    deferred.set(info.dataId, source);
    return info;
  }

  const borrowing: Borrowing = {
    borrow: (values, shape) => tf.engine().makeTensorFromTensorInfo(defer(values, shape)),
    arrayOf({ dataId }) {
      const source = deferred.get(dataId);
      return typeof source === 'object' ? source : undefined;
    },
    repeat: defer,
    repeatedOf({ dataId }) {
      const source = deferred.get(dataId);
      return typeof source === 'number' ? source : undefined;
    },
    readLater: ({ dataId }, read) => void deferred.set(dataId, read),
    load: ({ dataId }) => void dataIdMap.get(dataId),
  };
  opened.set(backend, borrowing);
  return borrowing;
}
