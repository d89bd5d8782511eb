/**
 * Records a function's calls of kernels without computing them, as `jax.jit` does. Its inputs are
 * *placeholders*, tensors with a shape and no memory, and so is all that depends on their values. The
 * rest is constant, and `wasm` computes it at once.
 */
import { filled, input } from '@lockstep/compiler';
import { elementCount, type Tensor, type Tf } from '@lockstep/shared';
import type { KernelConfig, TensorInfo } from '@tensorflow/tfjs';
import type { Recorder } from '../recording/compile.ts';
import type { Ran, TensorDescription } from '../recording/recording.ts';
import { findKernel } from '../repairs/replace-kernel.ts';
import type { Heap } from './heap.ts';
import {
  asReturned,
  describeCall,
  interceptKernels,
  type KernelArguments,
  listInputs,
} from '../recording/intercept-kernels.ts';
import type { TranslateKernel } from './kernels/index.ts';
import { callKernel, type Description, type KernelCall } from './uncovered.ts';
import { createUniforms } from './uniform.ts';

export interface TracedCall extends KernelCall {
  readonly results: readonly Description[];
  /** Whether it is part of a backward pass. */
  readonly isBackward: boolean;
}

export type Tracer = Pick<Recorder<TracedCall>, 'watch'> & {
  /** As in `Recorder`. The tensors of `hidden` count as placeholders meanwhile, and keep their values. */
  readonly withPlaceholders: (
    recordWith: (replace: (input: Tensor) => Tensor) => void,
    hidden?: readonly Tensor[],
  ) => void;
  readonly isTracing: () => boolean;
};

/** Kernels whose results have shapes that depend on values. */
const unpredictable = /^(Unique|NonMaxSuppressionV\d|Sparse(Fill|Reshape|Segment)\w*|String\w+)$/;

/** The models use this kernel where it exists, and else plain operations, which the compiler covers. */
const hiddenKernel = 'CausalAttention';

export function createTracer(tf: Tf, heap: Heap, translate: TranslateKernel): Tracer {
  const { backend } = heap;
  const placeholders = new Set<object>();
  const uniforms = createUniforms(tf, heap);
  /** By `describeCall`. Equal layers, and the steps of a sequence, make the same calls. */
  const knownCalls = new Map<string, TracedCall>();
  let isTracing = false;

  function makePlaceholder({ shape, dtype }: Description): TensorInfo {
    const info = backend.makeOutput([...shape], dtype as TensorInfo['dtype'], 0);
    placeholders.add(info.dataId);
    return info;
  }

  /** Has `wasm` compute a constant. */
  function computeConstant({ kernelName, kernelFunc }: KernelConfig, given: KernelArguments) {
    const uniform = uniforms.compute(kernelName, given);
    if (uniform !== undefined) return uniform;
    if (readsValues(tf, kernelName)) for (const [, info] of listInputs(given)) heap.load(info);
    return kernelFunc(given);
  }

  function describe(info: TensorInfo): TensorDescription {
    const { dataId, shape, dtype } = info;
    const value = placeholders.has(dataId) ? undefined : uniforms.valueOf(info);
    return value === undefined ? info : { dataId, shape, dtype, values: Float32Array.of(value) };
  }

  function trace(kernel: KernelConfig, ran: Ran<TracedCall>, given: KernelArguments) {
    const { kernelName } = kernel;
    const inputs = listInputs(given).map(([, info]) => info);
    if (!inputs.some(({ dataId }) => placeholders.has(dataId)) || !readsValues(tf, kernelName))
      return computeConstant(kernel, given);
    if (kernelName === 'Identity') {
      const [{ dataId, shape, dtype }] = inputs as [TensorInfo];
      backend.incRef(dataId);
      return { dataId, shape, dtype };
    }
    if (unpredictable.test(kernelName))
      throw new Error(`the shape of ${kernelName}'s result depends on values`);
    const isBackward = isInBackwardPass(tf);
    const key = `${isBackward} ${describeCall(kernelName, given)}`;
    if (!knownCalls.has(key))
      knownCalls.set(key, { ...analyse(heap, translate, placeholders, kernel, given), isBackward });
    const call = knownCalls.get(key)!;
    const made = call.results.map(makePlaceholder);
    ran(kernelName, call, inputs.map(describe), made);
    return asReturned(kernelName, made);
  }

  return {
    isTracing: () => isTracing,
    withPlaceholders(recordWith, hidden = []) {
      let keptCount = 0;
      for (const { dataId } of hidden) placeholders.add(dataId);
      try {
        tf.tidy(() =>
          recordWith((tensor: Tensor) =>
            tf.engine().makeTensorFromTensorInfo(makePlaceholder(tensor)),
          ),
        );
      } finally {
        for (const { dataId } of hidden) placeholders.delete(dataId);
        keptCount = fillKept(tf, heap, placeholders);
        placeholders.clear();
        uniforms.loadKept();
        knownCalls.clear();
      }
      if (keptCount > 0) throw new Error('it keeps a tensor for later calls');
    },
    watch(ran) {
      const showAttention = hideAttention(tf);
      const { restore, isRunning } = interceptKernels(tf, 'wasm', (kernel, given) =>
        trace(kernel, ran, given),
      );
      const endUniforms = uniforms.begin(isRunning);
      isTracing = true;
      function stop(): void {
        isTracing = false;
        endUniforms();
        restore();
        showAttention();
      }
      return { stop, isRunning };
    },
  };
}

/** Returns the function that undoes it. A program that has loaded `wasm` itself lacks the kernel. */
function hideAttention(tf: Tf): () => void {
  const attention = findKernel(tf, hiddenKernel, 'wasm');
  if (attention === undefined) return () => {};
  tf.unregisterKernel(hiddenKernel, 'wasm');
  return () => tf.registerKernel(attention);
}

const isInBackwardPass = (tf: Tf): boolean =>
  tf.engine().state.scopeStack.some(({ name }) => name === 'backward');

/** The zeros of a backward pass stand for no gradient, which `translate.ts` has to see. */
function readsValues(tf: Tf, kernelName: string): boolean {
  if (kernelName === 'ZerosLike') return isInBackwardPass(tf);
  return !['OnesLike', 'Reshape', 'ExpandDims'].includes(kernelName);
}

/** Finds the shapes and dtypes of a call's results. */
function analyse(
  heap: Heap,
  translate: TranslateKernel,
  placeholders: ReadonlySet<object>,
  { kernelName, kernelFunc }: KernelConfig,
  given: KernelArguments,
): Omit<TracedCall, 'isBackward'> {
  const entries = listInputs(given);
  const inputs = entries.map(([, info]) => info);
  const call = {
    run: kernelFunc,
    names: entries.map(([name]) => name),
    takesList: Array.isArray(given.inputs),
    attributes: given.attrs ?? {},
  };
  // Some rules need a constant scalar, such as the exponent of a power.
  const nodes = inputs.map((info, index) => {
    const { dataId, shape, dtype } = info;
    const isScalar = shape.length === 0 && dtype === 'float32' && !placeholders.has(dataId);
    return { node: isScalar ? filled(heap.floatsOf(info)[0]!) : input(index, shape), dtype };
  });
  const results =
    translate(kernelName, call, nodes)?.map(({ node, dtype }) => ({
      shape: node.shape,
      dtype,
    })) ?? tryOut(heap, call, inputs, placeholders);
  return { ...call, results };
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
      if (!placeholders.has(info.dataId)) return (heap.load(info), info);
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
