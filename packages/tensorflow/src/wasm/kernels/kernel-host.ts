import { type Kernels, kernelsOver, type Tf } from '@lockstep/shared';
import type { TensorInfo } from '@tensorflow/tfjs';
import type { BackendWasm } from '@tensorflow/tfjs-backend-wasm';
import { createProductPlanner, type PlanProduct } from './direct/strided-product.ts';
import { findKernel, type TableOfKernels } from '../../repairs/replace-kernel.ts';

export type Inputs<Name extends string = string> = Readonly<Record<Name, TensorInfo>>;

/**
 * The operations that a replaced kernel computes with. TF.js does not track tensors made inside a
 * kernel: it returns or frees each of them.
 */
export interface KernelHost {
  /** For its helpers: a kernel calls none of its operations. */
  readonly tf: Tf;
  /** Runs the TF.js kernel of this name, and returns its first result. */
  readonly run: (
    kernelName: string,
    inputs: Readonly<Record<string, TensorInfo | undefined>>,
    attributes?: object,
  ) => TensorInfo;
  /** Makes a float32 tensor with undefined content. */
  readonly allocate: (shape: readonly number[]) => TensorInfo;
  /**
   * The tensor's elements in the wasm heap. An allocation invalidates the view, since the heap may
   * grow.
   */
  readonly view: (info: TensorInfo) => Float32Array;
  /** The address of the tensor's first byte in the wasm heap. It never moves. */
  readonly address: (info: TensorInfo) => number;
  /** Returns a tensor of another shape that shares the elements of this one. */
  readonly share: (info: TensorInfo, shape: readonly number[]) => TensorInfo;
  readonly free: (info: TensorInfo) => void;
  /** Lockstep's own WebAssembly functions (`shared/assembly`), which compute in the same heap. */
  readonly kernels: Kernels;
  /** Address of the scratch memory for `kernels.multiply`. */
  readonly productScratch: number;
  /** Generates kernels for a product of strided operands in the same heap. */
  readonly planProduct: PlanProduct;
}

export type KernelTable = TableOfKernels<KernelHost>;

const hosts = new WeakMap<BackendWasm, KernelHost>();

export function hostOf(tf: Tf, backend: BackendWasm): KernelHost {
  const known = hosts.get(backend);
  if (known !== undefined) return known;
  // Emscripten's names for the instance's exports and for its allocator.
  const { asm, _malloc: allocate } = backend.wasm as unknown as {
    asm: { memory: object };
    _malloc: (bytes: number) => number;
  };
  const kernels = kernelsOver(asm.memory);
  const host: KernelHost = {
    tf,
    run(kernelName, inputs, attributes = {}) {
      const config = findKernel(tf, kernelName, 'wasm');
      if (config === undefined) throw new Error(`The wasm backend has no kernel ${kernelName}`);
      return [config.kernelFunc({ inputs, backend, attrs: attributes as never })].flat()[0]!;
    },
    allocate: (shape) => backend.makeOutput([...shape], 'float32'),
    view: (info) => backend.typedArrayFromHeap(info) as Float32Array,
    address: (info) => backend.getMemoryOffset(info.dataId),
    share(info, shape) {
      backend.incRef(info.dataId);
      return { ...info, shape: [...shape] };
    },
    free: (info) => void backend.disposeData(info.dataId),
    kernels,
    planProduct: createProductPlanner(asm.memory),
    // An address above 2 GiB comes as a negative number.
    productScratch: allocate(kernels.productScratchBytes()) >>> 0,
  };
  hosts.set(backend, host);
  return host;
}
