/**
 * Traces a function for one sample, and compiles that trace for batches, as `jax.vmap` does. Every
 * choice that rounds, such as a convolution's algorithm, is thus made only once. So a sample has
 * the same bits in any batch, and a batch can be cut and padded to the few sizes that are compiled.
 */
import { batch, createGraph, createKernelCache, type Graph, reshape } from '@lockstep/compiler';
import { elementCount, type Tensor, type Tf } from '@lockstep/shared';
import type { TensorInfo } from '@tensorflow/tfjs';
import type { Recorder } from '../recording/compile.ts';
import { record, type Recording, requireEqual } from '../recording/recording.ts';
import { findCountingConvolutions, findFeaturePooling } from './counting.ts';
import { readDebugging } from './debug.ts';
import { type Heap, openHeap } from './heap.ts';
import { createKernelTranslator } from './kernels/index.ts';
import { type Engine, openFunction } from './program.ts';
import { findProcessor } from './runtime/processor.ts';
import { aggregatesSamples, haveSameSteps } from './same-steps.ts';
import { joiningSlices } from './slice-sums.ts';
import { createTracer, type TracedCall } from './trace.ts';
import { translate, type Translation } from './translate.ts';

/** A function whose inputs and results have the samples along their first axis. */
export type BatchFunction = (inputs: Readonly<Record<string, Tensor>>) => readonly Tensor[];

export interface TracedSample {
  /** Takes any number of samples like the traced one, and weights like the traced ones. */
  readonly run: (inputs: Parameters<BatchFunction>[0], weights: readonly Tensor[]) => Tensor[];
  /**
   * Whether the function does the same for `count` samples as for two, and takes no statistic of them.
   * Each count takes a trace.
   */
  readonly holdsFor: (count: number, weights: readonly Tensor[]) => boolean;
  readonly close: () => void;
}

/**
 * Convolutions get the algorithm that is fastest for so many samples. With more, one sample would wait
 * long for Winograd's transform of large filters.
 */
const assumedSamples = 4;

/** Returns the function that traces. That throws if it cannot. `tf` must compute with `wasm`. */
export function openSampleTracer(tf: Tf, threads: number) {
  const { calls, target } = findProcessor();
  const heap = openHeap(tf, calls);
  const cache = createKernelCache();
  const engine = { tf, heap, target, threads, cache, ...readDebugging(), isProfiled: false };
  const translateKernel = createKernelTranslator(tf, assumedSamples);
  const { watch, withPlaceholders } = createTracer(tf, heap, translateKernel);
  const backend = heap.backend as unknown as Recorder<TracedCall>['backend'];

  return (
    eager: BatchFunction,
    example: Parameters<BatchFunction>[0],
    weights: readonly Tensor[],
  ): TracedSample => {
    const names = Object.keys(example);
    function recordOnce(count = 1, current = weights): Recording<TracedCall> {
      let recording!: Recording<TracedCall>;
      withPlaceholders((replace) => {
        const sample = names.map((name) => {
          const { shape, dtype } = example[name]!;
          return replace({ shape: shape.with(0, count), dtype } as Tensor);
        });
        const inputs = Object.fromEntries(names.map((name, index) => [name, sample[index]!]));
        recording = record({ backend, watch }, [...sample, ...current], () => eager(inputs));
      }, current);
      return recording;
    }
    const recording = recordOnce();
    requireEqual(recording, recordOnce());
    if (recording.outputs.some(({ shape }) => shape[0] !== 1 || shape.includes(0)))
      throw new Error('a result has no row for each sample');
    // Training keeps direct convolutions before such pooling, since others would change its bits.
    const counting = findCountingConvolutions(recording, findFeaturePooling(recording));
    const translation = translate(recording, joiningSlices(translateKernel), counting);
    const weightCount = weights.reduce((sum, { size }) => sum + size, 0);
    const { run, close } = openBatches(engine, translation, names.length, weightCount);
    const inOrder = (inputs: typeof example): Tensor[] => names.map((name) => inputs[name]!);
    const verdicts = new Map<number, boolean>();
    let ofTwo: Recording<TracedCall> | undefined;
    function compareWithTwo(count: number, current: readonly Tensor[]): boolean {
      try {
        // For one sample, TF.js leaves out some operations, such as a tile.
        ofTwo ??= recordOnce(2, current);
      } catch {
        // Its code takes only one sample, and so has no other result.
        return true;
      }
      try {
        const other = recordOnce(count, current);
        return haveSameSteps([ofTwo, 2], [other, count]) && !aggregatesSamples(ofTwo, other);
      } catch {
        return false;
      }
    }
    function holdsFor(count: number, current: readonly Tensor[]): boolean {
      if (count > 1 && !verdicts.has(count))
        verdicts.set(count, compareWithTwo(Math.max(3, count), current));
      return verdicts.get(count) ?? true;
    }
    return { run: (inputs, current) => run(inOrder(inputs), current), holdsFor, close };
  };
}

/**
 * For a small network, handing over a batch takes much of its time. For a large one, the padding of
 * larger batches would: 520 samples would take as long as 1,024.
 */
const mostSamplesFor = (weightCount: number): number => (weightCount <= 2 ** 16 ? 1024 : 256);
/**
 * The elements of a plan's largest tensor. Few stay in the caches, but large weights are read once for
 * each batch. So it is about as large as the weights, within these bounds.
 */
const [leastElements, mostElements] = [2 ** 20, 2 ** 23];
/** A kernel that the compiler does not cover is a call of its own for each sample. */
const mostSamplesWithCalls = 16;

const powerOfTwoFrom = (count: number): number => 1 << (32 - Math.clz32(count - 1));

/** The largest power of two of samples that is computed at once. */
function largestBatchOf({ nodes }: Graph, inputCount: number, weightCount: number): number {
  const elements = Math.min(mostElements, Math.max(leastElements, weightCount));
  const ofSample = new Set<object>();
  let most = mostSamplesFor(weightCount);
  for (const node of nodes) {
    const isInput = node.kind === 'input' && node.index < inputCount;
    if (!isInput && !node.operands.some((operand) => ofSample.has(operand))) continue;
    ofSample.add(node);
    if (node.kind === 'external') most = Math.min(most, mostSamplesWithCalls);
    // A view takes no memory.
    if (node.kind !== 'view') most = Math.min(most, elements / elementCount(node.shape));
  }
  // The nearest one.
  return powerOfTwoFrom(Math.ceil(most / Math.SQRT2));
}

/** The first `inputCount` inputs of the translation are a sample's, and the others are the weights. */
function openBatches(
  engine: Engine,
  translation: Translation,
  inputCount: number,
  weightCount: number,
) {
  const { tf, heap } = engine;
  const graph = createGraph(
    translation.outputs.map(({ node }) => node),
    translation.program,
  );
  const largest = largestBatchOf(graph, inputCount, weightCount);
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
    const size = powerOfTwoFrom(count);
    if (wanted.has(size)) return size;
    wanted.add(size);
    const larger = [...plans.keys()].filter((each) => each > size);
    return larger.length === 0 ? size : Math.min(...larger);
  }

  const allocate = (shape: readonly number[], dtype: string): Tensor =>
    tf.engine().makeTensorFromTensorInfo(heap.allocate(shape, dtype));

  /** Computes `rows` samples from `start` on. The results may have further rows. */
  function runPortion(
    inputs: readonly Tensor[],
    weights: readonly Tensor[],
    start: number,
    rows: number,
  ): Tensor[] {
    const size = sizeFor(rows);
    if (size === rows && rows === inputs[0]!.shape[0])
      return planFor(size).run([...inputs, ...weights]);
    return tf.tidy(() => {
      const padded = inputs.map((input) => {
        const portion = allocate(input.shape.with(0, size), input.dtype);
        copyRows(heap, input, start, portion, 0, rows);
        // The padding repeats a sample: zeros might lead to an index that is out of range.
        for (let row = rows; row < size; row += 1) copyRows(heap, input, start, portion, row, 1);
        return portion;
      });
      return planFor(size).run([...padded, ...weights]);
    });
  }

  function run(inputs: readonly Tensor[], weights: readonly Tensor[]): Tensor[] {
    // A tensor that comes from another backend may move the heap, which a bound plan would miss.
    inputs.forEach(heap.load);
    weights.forEach(heap.load);
    const count = inputs[0]!.shape[0];
    return tf.tidy(() => {
      let results: Tensor[] | undefined;
      for (let start = 0; start < count; start += largest) {
        const rows = Math.min(largest, count - start);
        const found = runPortion(inputs, weights, start, rows);
        if (rows === count && found[0]!.shape[0] === count) return found;
        results ??= found.map(({ shape, dtype }) => allocate(shape.with(0, count), dtype));
        found.forEach((each, index) => copyRows(heap, each, 0, results![index]!, start, rows));
        tf.dispose(found);
      }
      return results!;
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
