/**
 * Traces a function for one sample, and compiles that trace for batches, as `jax.vmap` does. Every
 * choice that rounds, such as a convolution's algorithm, is thus made for one sample. So a sample has
 * the same bits in any batch, and a batch can be cut and padded to the few sizes that are compiled.
 */
import { batch, createGraph, createKernelCache, type Graph, reshape } from '@lockstep/compiler';
import { elementCount, type Tensor, type Tf } from '@lockstep/shared';
import type { TensorInfo } from '@tensorflow/tfjs';
import type { Recorder } from '../recording/compile.ts';
import { record, type Recording, requireEqual } from '../recording/recording.ts';
import { readDebugging } from './debug.ts';
import { type Heap, openHeap } from './heap.ts';
import { createKernelTranslator } from './kernels/index.ts';
import { type Engine, openFunction } from './program.ts';
import { findProcessor } from './runtime/processor.ts';
import { joiningSlices } from './slice-sums.ts';
import { createTracer, type TracedCall } from './trace.ts';
import { translate, type Translation } from './translate.ts';

/** A function whose inputs and results have the samples along their first axis. */
export type BatchFunction = (inputs: Readonly<Record<string, Tensor>>) => readonly Tensor[];

export interface TracedSample {
  /** Takes any number of samples like the traced one. */
  readonly run: BatchFunction;
  readonly close: () => void;
}

/** Returns the function that traces. That throws if it cannot. `tf` must compute with `wasm`. */
export function openSampleTracer(tf: Tf, threads: number) {
  const { calls, target } = findProcessor();
  const heap = openHeap(tf, calls);
  const cache = createKernelCache();
  const engine = { tf, heap, target, threads, cache, ...readDebugging(), isProfiled: false };
  const translateKernel = createKernelTranslator(tf);
  const { watch, withPlaceholders } = createTracer(tf, heap, translateKernel);
  const backend = heap.backend as unknown as Recorder<TracedCall>['backend'];

  return (
    eager: BatchFunction,
    example: Parameters<BatchFunction>[0],
    weights: readonly Tensor[],
  ): TracedSample => {
    const names = Object.keys(example);
    function recordOnce(): Recording<TracedCall> {
      let recording!: Recording<TracedCall>;
      withPlaceholders((replace) => {
        const sample = names.map((name) => {
          const { shape, dtype } = example[name]!;
          return replace({ shape: shape.with(0, 1), dtype } as Tensor);
        });
        const inputs = Object.fromEntries(names.map((name, index) => [name, sample[index]!]));
        recording = record({ backend, watch }, [...sample, ...weights], () => eager(inputs));
      }, weights);
      return recording;
    }
    const recording = recordOnce();
    requireEqual(recording, recordOnce());
    if (recording.outputs.some(({ shape }) => shape[0] !== 1 || shape.includes(0)))
      throw new Error('a result has no row for each sample');
    const translation = translate(recording, joiningSlices(translateKernel));
    const { run, close } = openBatches(engine, translation, names.length, weights);
    return { run: (inputs) => run(names.map((name) => inputs[name]!)), close };
  };
}

/** The most samples of a plan, and the most elements of one of its tensors, which should stay in the caches. */
const mostSamples = 256;
const mostElements = 2 ** 21;
/** A kernel that the compiler does not cover is a call of its own for each sample. */
const mostSamplesWithCalls = 16;

/** The largest power of two of samples that is computed at once. */
function largestBatchOf({ nodes }: Graph, inputCount: number): number {
  const ofSample = new Set<object>();
  let most = mostSamples;
  for (const node of nodes) {
    const isInput = node.kind === 'input' && node.index < inputCount;
    if (!isInput && !node.operands.some((operand) => ofSample.has(operand))) continue;
    ofSample.add(node);
    if (node.kind === 'external') most = Math.min(most, mostSamplesWithCalls);
    // A view takes no memory.
    if (node.kind !== 'view') most = Math.min(most, mostElements / elementCount(node.shape));
  }
  return 2 ** Math.max(0, Math.floor(Math.log2(most)));
}

/** The first `inputCount` inputs of the translation are a sample's, and the others are the weights. */
function openBatches(
  engine: Engine,
  translation: Translation,
  inputCount: number,
  weights: readonly Tensor[],
) {
  const { tf, heap } = engine;
  const graph = createGraph(
    translation.outputs.map(({ node }) => node),
    translation.program,
  );
  const largest = largestBatchOf(graph, inputCount);
  /** By their numbers of samples, which are powers of two. */
  const plans = new Map<number, ReturnType<typeof openFunction>>();
  const wanted = new Set<number>();

  function planFor(size: number): ReturnType<typeof openFunction> {
    if (plans.has(size)) return plans.get(size)!;
    const { outputs, program } = batch(graph, size, ({ index }) => index < inputCount);
    const typed = translation.outputs.map(({ node, dtype }, index) => ({
      node: reshape(outputs[index]!, node.shape.with(0, size)),
      dtype,
    }));
    const plan = openFunction(engine, { ...translation, program, outputs: typed });
    plans.set(size, plan);
    return plan;
  }

  /** A size that is wanted only once, as for the last rows of a file, is not worth compiling. */
  function sizeFor(count: number): number {
    const size = Math.min(largest, 2 ** Math.ceil(Math.log2(count)));
    if (wanted.has(size)) return size;
    wanted.add(size);
    const larger = [...plans.keys()].filter((each) => each > size);
    return larger.length === 0 ? size : Math.min(...larger);
  }

  function run(inputs: readonly Tensor[]): Tensor[] {
    const count = inputs[0]!.shape[0]!;
    const size = sizeFor(count);
    const plan = planFor(size);
    if (size === count) return plan.run([...inputs, ...weights]);
    const allocate = (shape: readonly number[], dtype: string): Tensor =>
      tf.engine().makeTensorFromTensorInfo(heap.allocate(shape, dtype));
    return tf.tidy(() => {
      const portion = inputs.map(({ shape, dtype }) => allocate(shape.with(0, size), dtype));
      const results = translation.outputs.map(({ node, dtype }) =>
        allocate(node.shape.with(0, count), dtype),
      );
      for (let start = 0; start < count; start += size) {
        const rows = Math.min(size, count - start);
        inputs.forEach((input, index) => {
          copyRows(heap, input, start, portion[index]!, 0, rows);
          // The padding repeats a sample: zeros might lead to an index that is out of range.
          for (let row = rows; row < size; row += 1)
            copyRows(heap, input, start, portion[index]!, row, 1);
        });
        const found = plan.run([...portion, ...weights]);
        found.forEach((each, index) => copyRows(heap, each, 0, results[index]!, start, rows));
        tf.dispose(found);
      }
      return results;
    });
  }

  return { run, close: (): void => plans.forEach((plan) => plan.close()) };
}

function copyRows(
  { backend }: Heap,
  source: TensorInfo,
  from: number,
  target: TensorInfo,
  to: number,
  count: number,
): void {
  const width = elementCount(source.shape.slice(1));
  const rows = backend.typedArrayFromHeap(source).subarray(from * width, (from + count) * width);
  backend.typedArrayFromHeap(target).set(rows, to * width);
}
