/**
 * The memory of `jit` on a GPU. Tensors are those of `wasm`, which traces and runs what is not compiled.
 * One that a kernel has used keeps its place on the GPU until it is disposed, and one that was made there
 * takes none of the host's memory unless `wasm` reads it.
 */
import { elementCount, type Tensor, type Tf } from '@lockstep/shared';
import type { TensorInfo } from '@tensorflow/tfjs';
import type { DeviceFlat, GpuMemory } from '../backend/gpu.ts';
import type { Heap } from '../jit/heap.ts';
import { checked, CudaError, type Driver, maker } from './cuda-driver.ts';
import type { Streams } from './streams.ts';

/** CUDA_ERROR_OUT_OF_MEMORY. */
const outOfMemory = 2;

export type Allocator = ReturnType<typeof createAllocator>;

/**
 * Keeps freed memory for the next request of its length, since the driver's calls wait for the GPU. That
 * is safe without waiting: kernels and uploads run in the order in which they were asked for.
 */
export function createAllocator(driver: Driver, { totalMebibytes }: GpuMemory) {
  const allocate = maker(driver, 'cuMemAlloc_v2(_Out_ uint64_t *, size_t)');
  const giveBack = checked(driver, 'cuMemFree_v2(uint64_t)');
  const mostSpareLength = (totalMebibytes * 2 ** 20) / 4 / 8;
  const spare = new Map<number, number[]>();
  let spareLength = 0;

  function dropSpare(): void {
    for (const address of [...spare.values()].flat()) giveBack(address);
    spare.clear();
    spareLength = 0;
  }
  function take(length: number): DeviceFlat {
    const known = spare.get(length)?.pop();
    if (known !== undefined) spareLength -= length;
    try {
      return { address: known ?? Number(allocate(4 * Math.max(1, length))), length };
    } catch (error) {
      if (!(error instanceof CudaError) || error.result !== outOfMemory || spareLength === 0)
        throw error;
      dropSpare();
      return take(length);
    }
  }
  return {
    take,
    release({ address, length }: DeviceFlat): void {
      if (spareLength + length > mostSpareLength) dropSpare();
      (spare.get(length) ?? spare.set(length, []).get(length)!).push(address);
      spareLength += length;
    },
    /** For memory whose length will not be asked for again. */
    free: ({ address }: DeviceFlat): void => giveBack(address),
  };
}

export type GpuTensors = ReturnType<typeof openGpuTensors>;

export function openGpuTensors(
  tf: Tf,
  heap: Heap,
  allocator: Allocator,
  streams: Pick<Streams, 'upload' | 'download' | 'wait'>,
) {
  const { backend } = heap;
  const flats = new WeakMap<object, DeviceFlat>();
  /** The tensors that kernels may overwrite, and of which `wasm` has a copy. */
  const copied = new Set<object>();
  const dispose = backend.disposeData.bind(backend);
  backend.disposeData = (dataId, isMoved = false) => {
    const isGone = dispose(dataId, isMoved);
    const flat = isGone && !isMoved ? flats.get(dataId) : undefined;
    if (flat === undefined) return isGone;
    flats.delete(dataId);
    copied.delete(dataId);
    allocator.release(flat);
    return isGone;
  };

  function download(flat: DeviceFlat): Float32Array {
    const values = new Float32Array(flat.length);
    streams.download(values, flat.address);
    streams.wait();
    return values;
  }
  const readLater = (dataId: object): void =>
    heap.readLater({ dataId }, () => (copied.add(dataId), download(flats.get(dataId)!)));

  /** Makes a float32 tensor with undefined content. */
  function allocate(shape: readonly number[]): Tensor {
    const flat = allocator.take(elementCount(shape));
    const info = heap.repeat(0, shape);
    flats.set(info.dataId, flat);
    readLater(info.dataId);
    return tf.engine().makeTensorFromTensorInfo(info);
  }

  /** Where a tensor of 32-bit elements lies on the GPU, after an upload if that is needed. */
  function flatOf(info: TensorInfo): DeviceFlat {
    if (!flats.has(info.dataId)) {
      const words = backend.typedArrayFromHeap(info);
      const flat = allocator.take(words.length);
      flats.set(info.dataId, flat);
      streams.upload(flat.address, words);
    }
    return flats.get(info.dataId)!;
  }

  return {
    allocate,
    download,
    /** Undefined unless the tensor is on the GPU already. */
    find: ({ dataId }: TensorInfo): DeviceFlat | undefined => flats.get(dataId),
    flatOf,
    /** The same for a float32 tensor that kernels may overwrite. */
    changingFlatOf(info: TensorInfo): DeviceFlat {
      const flat = flatOf(info);
      readLater(info.dataId);
      return flat;
    },
    /** To be called when kernels or uploads have overwritten tensors. */
    forgetCopies(): void {
      copied.forEach(readLater);
      copied.clear();
    },
    /** As `Jit.tensorOver`. */
    tensorOver(values: Float32Array, shape: readonly number[]): Tensor {
      const tensor = allocate(shape);
      streams.upload(flats.get(tensor.dataId)!.address, values, true);
      return tensor;
    },
  };
}
