/**
 * Records a function's calls of kernels without computing them, as `jax.jit` does. Its inputs are
 * *placeholders*, tensors with a shape and no memory, and so is all that depends on their values. The
 * rest is constant, and `wasm` computes it at once.
 */
import { input } from '@lockstep/compiler';
import { elementCount, type Tensor, type Tf } from '@lockstep/shared';
import type { KernelConfig, KernelFunc, TensorInfo } from '@tensorflow/tfjs';
import type { Recorder } from '../recording/compile.ts';
import type { Ran } from '../recording/recording.ts';
import type { Heap } from './heap.ts';
import type { TranslateKernel } from './kernels/index.ts';
import { callKernel, type Description, type KernelCall } from './uncovered.ts';

export interface TracedCall extends KernelCall {
  readonly results: readonly Description[];
}

export type Tracer = Required<Pick<Recorder<TracedCall>, 'watch' | 'withPlaceholders'>> & {
  readonly isTracing: () => boolean;
};

/** Kernels whose results have shapes that depend on values. */
const unpredictable = /^(Unique|NonMaxSuppressionV\d|Sparse(Fill|Reshape|Segment)\w*|String\w+)$/;

/** Kernels that return a list, also of one tensor. */
const returningLists: ReadonlySet<string> = new Set(['SplitV', 'Unpack']);

/** The models use this kernel where it exists, and else plain operations, which the compiler covers. */
const hiddenKernel = 'CausalAttention';

export function createTracer(tf: Tf, heap: Heap, translate: TranslateKernel): Tracer {
  const { backend } = heap;
  const placeholders = new Set<object>();
  let isTracing = false;

  function makePlaceholder({ shape, dtype }: Description): TensorInfo {
    const info = backend.makeOutput([...shape], dtype as TensorInfo['dtype'], 0);
    placeholders.add(info.dataId);
    return info;
  }

  /** The zeros of a backward pass stand for no gradient, which `translate.ts` has to see. */
  function readsValues(kernelName: string): boolean {
    if (kernelName === 'ZerosLike')
      return tf.engine().state.scopeStack.some(({ name }) => name === 'backward');
    return !['OnesLike', 'Reshape', 'ExpandDims'].includes(kernelName);
  }

  function trace(
    { kernelName, kernelFunc }: KernelConfig,
    ran: Ran<TracedCall>,
    given: Parameters<KernelFunc>[0],
  ) {
    const entries = Object.entries(given.inputs).filter((entry): entry is [string, TensorInfo] =>
      Boolean(entry[1]),
    );
    const inputs = entries.map(([, info]) => info);
    if (!inputs.some(({ dataId }) => placeholders.has(dataId)) || !readsValues(kernelName))
      return kernelFunc(given);
    if (kernelName === 'Identity') {
      const [{ dataId, shape, dtype }] = inputs as [TensorInfo];
      backend.incRef(dataId);
      return { dataId, shape, dtype };
    }
    if (unpredictable.test(kernelName))
      throw new Error(`the shape of ${kernelName}'s result depends on values`);
    const call = {
      run: kernelFunc,
      names: entries.map(([name]) => name),
      takesList: Array.isArray(given.inputs),
      attributes: given.attrs ?? {},
    };
    const nodes = inputs.map(({ shape, dtype }, index) => ({ node: input(index, shape), dtype }));
    const results =
      translate(kernelName, call, nodes)?.map(({ node, dtype }) => ({
        shape: node.shape,
        dtype,
      })) ?? tryOut(heap, call, inputs, placeholders);
    const made = results.map(makePlaceholder);
    ran(kernelName, { ...call, results }, inputs, made);
    return made.length > 1 || returningLists.has(kernelName) ? made : made[0]!;
  }

  return {
    isTracing: () => isTracing,
    withPlaceholders(recordWith) {
      let keptCount = 0;
      try {
        tf.tidy(() =>
          recordWith((tensor: Tensor) =>
            tf.engine().makeTensorFromTensorInfo(makePlaceholder(tensor)),
          ),
        );
      } finally {
        keptCount = fillKept(tf, heap, placeholders);
        placeholders.clear();
      }
      if (keptCount > 0) throw new Error('it keeps a tensor for later calls');
    },
    watch(ran) {
      const { restore, isRunning } = interceptKernels(tf, (kernel, given) =>
        trace(kernel, ran, given),
      );
      isTracing = true;
      function stop(): void {
        isTracing = false;
        restore();
      }
      return { stop, isRunning };
    },
  };
}

/** Has a function answer in place of all kernels of `wasm`, until they are restored. */
function interceptKernels(
  tf: Tf,
  answer: (kernel: KernelConfig, given: Parameters<KernelFunc>[0]) => ReturnType<KernelFunc>,
) {
  const attention = tf.getKernel(hiddenKernel, 'wasm');
  tf.unregisterKernel(hiddenKernel, 'wasm');
  const kernels = tf.getKernelsForBackend('wasm').map((kernel) => ({ kernel, own: { ...kernel } }));
  let isRunning = false;
  for (const { kernel, own } of kernels)
    kernel.kernelFunc = (given) => {
      // A kernel that another one calls is part of that one.
      if (isRunning) return own.kernelFunc(given);
      isRunning = true;
      try {
        return answer(own, given);
      } finally {
        isRunning = false;
      }
    };
  return {
    isRunning: (): boolean => isRunning,
    restore(): void {
      for (const { kernel, own } of kernels) kernel.kernelFunc = own.kernelFunc;
      tf.registerKernel(attention);
    },
  };
}

/** Finds the results of a kernel that the compiler does not cover, by running it on ones. Integers are 0, which is a valid index, unless they are a divisor. */
function tryOut(
  heap: Heap,
  call: KernelCall,
  inputs: readonly TensorInfo[],
  placeholders: ReadonlySet<object>,
): Description[] {
  const made: TensorInfo[] = [];
  try {
    const given = inputs.map((info, index) => {
      if (!placeholders.has(info.dataId)) return info;
      made.push(heap.allocate(info.shape, info.dtype));
      heap.backend
        .typedArrayFromHeap(made.at(-1)!)
        .fill(info.dtype === 'float32' || call.names[index] === 'b' ? 1 : 0);
      return made.at(-1)!;
    });
    const results = callKernel(heap, call, given);
    made.push(...results);
    return results.map(({ shape, dtype }) => ({ shape, dtype }));
  } finally {
    made.forEach(heap.release);
  }
}

/** Gives the placeholders that outlive a recording memory with zeros, and returns their number. */
function fillKept(tf: Tf, { backend }: Heap, placeholders: ReadonlySet<object>): number {
  const kept = [...placeholders].filter((dataId) => backend.refCount(dataId) > 0);
  for (const dataId of kept) {
    const { shape, dtype } = backend.dataIdMap.get(dataId);
    const count = backend.refCount(dataId);
    backend.disposeData(dataId, true);
    backend.move(
      dataId,
      tf.util.makeZerosTypedArray(elementCount(shape), dtype as 'float32'),
      shape,
      dtype,
      count,
    );
  }
  return kept.length;
}
