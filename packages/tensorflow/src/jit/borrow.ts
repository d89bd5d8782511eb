/**
 * Tensors whose elements stay where they are, outside the memory of `wasm`. Weights change in every
 * round, and copying them would take a small model longer than its forward pass. Generated code reads
 * them in place, and they are copied only once a kernel of `wasm` asks for them.
 */
import type { Tensor, Tf } from '@lockstep/shared';
import type { TensorInfo } from '@tensorflow/tfjs';
import type { BackendWasm } from '@tensorflow/tfjs-backend-wasm';

export interface Borrowing {
  /** The array must not change while the tensor is used. */
  readonly borrow: (values: Float32Array, shape: readonly number[]) => Tensor;
  /** The array of a tensor that is borrowed, and has not been copied. */
  readonly arrayOf: (info: TensorInfo) => Float32Array | undefined;
}

const opened = new WeakMap<BackendWasm, Borrowing>();

export function openBorrowing(tf: Tf, backend: BackendWasm): Borrowing {
  const known = opened.get(backend);
  if (known !== undefined) return known;
  const arrays = new WeakMap<object, Float32Array>();
  const { dataIdMap } = backend;
  const find = dataIdMap.get.bind(dataIdMap);
  let isCounting = false;

  // Every kernel finds its inputs through this map.
  dataIdMap.get = (dataId) => {
    const values = isCounting ? undefined : arrays.get(dataId);
    if (values === undefined) return find(dataId);
    arrays.delete(dataId);
    const { shape, refCount } = find(dataId);
    backend.disposeData(dataId, true);
    backend.move(dataId, values, shape, 'float32', refCount);
    return find(dataId);
  };
  // These use the map too, but no element.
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

  const borrowing: Borrowing = {
    borrow(values, shape) {
      const info = backend.makeOutput([...shape], 'float32', 0);
      arrays.set(info.dataId, values);
      return tf.engine().makeTensorFromTensorInfo(info);
    },
    arrayOf: ({ dataId }) => arrays.get(dataId),
  };
  opened.set(backend, borrowing);
  return borrowing;
}
