/** Runs trained networks in a program's own process: compiled where that is possible, and else eagerly. */
import { type Tensor, type Tf, usableCores } from '@lockstep/shared';
import { refuseIfCompilingIsRequired } from '../jit/debug.ts';
import { type BatchFunction, openSampleTracer, type TracedSample } from '../jit/per-sample.ts';
import { hasJit } from '../jit/runtime/processor.ts';
import { createLruCache } from '../recording/lru-cache.ts';
import { hasWasm, onWasm, startWasmBeside } from '../wasm/beside.ts';
import { isMixingSamples } from './mixing-samples.ts';
import { useRepairs } from './use-repairs.ts';

export interface Inference {
  /** Returns new tensors. Throws what the function throws. */
  readonly run: BatchFunction;
  /** Frees the machine code and its memory. The weights are the caller's. */
  readonly dispose: () => void;
}

interface InferenceOptions {
  readonly threads?: number;
  /**
   * For a user's code, in which a sample's result may depend on the others or on its place, as with
   * the statistics of a batch. A trace of one sample would miss that, so such a function runs eagerly.
   */
  readonly mayMixSamples?: boolean;
  /** For a user's code, which may branch on the size of its batch, or take a statistic of it. Such a batch runs eagerly. */
  readonly mayBranch?: boolean;
}

/** The most shapes of a sample whose code is kept, such as sizes of images. */
const mostShapes = 8;

/** The most weights that are moved from another backend to `wasm`, which has 4 GiB in all. */
const mostMovedWeights = 2 ** 28;

const keptEager = new WeakSet<Tf>();

/** For a command, whose `--backend` may ask for uncompiled operations. */
export function allowCompiling(tf: Tf, isAllowed: boolean): void {
  if (isAllowed) keptEager.delete(tf);
  else keptEager.add(tf);
}

const repaired = new WeakSet<Tf>();

/** Gives `tf` the repairs for good. Adding them for each call takes longer than a small network. */
export function keepRepairs(tf: Tf): void {
  useRepairs(tf);
  repaired.add(tf);
}

/** Whether `tf` computes on a CPU that runs generated code. */
export function mayCompile(tf: Tf): boolean {
  const name = tf.getBackend();
  const isOnCpu =
    name === 'tensorflow'
      ? (tf.backend() as { isUsingGpuDevice?: boolean }).isUsingGpuDevice !== true
      : name === 'wasm' || name === 'cpu';
  return isOnCpu && !keptEager.has(tf) && hasJit();
}

/** Lets `compileInference` compile for a `tf` whose backend is TensorFlow on the CPU, or plain JavaScript. */
export async function prepareInference(tf: Tf): Promise<void> {
  await tf.ready();
  if (mayCompile(tf)) await startWasmBeside(tf);
}

/**
 * Runs synchronous code with Lockstep's repairs, and leaves `tf` as it was. With `staysOnWasm`, its
 * operations run where compiled functions do, so that no tensor moves between backends, and its bits
 * do not depend on the backend of a CPU. Await `prepareInference` first.
 */
export function runEagerly<Result>(tf: Tf, run: () => Result, staysOnWasm = false): Result {
  const restore = repaired.has(tf) ? undefined : useRepairs(tf);
  try {
    return staysOnWasm && mayCompile(tf) && hasWasm(tf) ? onWasm(tf, run) : run();
  } finally {
    restore?.();
  }
}

/**
 * Compiles a function of trained networks, for all cores. Its inputs and results have the samples
 * along their first axis, and each sample gets the bits that it gets alone. The tensors of
 * `listWeights` are read where they lie, at each call, and may be others of the same shapes. Any other tensor that it reads is copied.
 *
 * The function runs eagerly, on the whole batch, if it cannot be traced, or if `tf` computes on a
 * GPU. It always has Lockstep's repairs, and leaves `tf` as it was. Await `prepareInference` first,
 * unless the backend is `wasm`.
 */
export function compileInference(
  tf: Tf,
  compute: BatchFunction,
  listWeights: () => readonly Tensor[],
  {
    threads = usableCores(),
    mayMixSamples = false,
    mayBranch = mayMixSamples,
  }: InferenceOptions = {},
): Inference {
  /** By the shapes of a sample. A text says why it has no trace. */
  const traces = createLruCache<TracedSample | string>(mostShapes, (traced) => {
    if (typeof traced === 'object') traced.close();
  });
  let trace: ReturnType<typeof openSampleTracer> | undefined;
  /** The traces that have given the eager results of two samples. */
  const checked = new WeakSet<TracedSample>();
  let mixesSamples = false;

  const eager: BatchFunction = (inputs) =>
    // Clones, since a result may be an input or a weight.
    runEagerly(tf, () => tf.tidy(() => compute(inputs).map((result) => tf.clone(result))));

  function traceOrExplain(inputs: Parameters<BatchFunction>[0]): TracedSample | string {
    const weights = listWeights();
    const weightCount = weights.reduce((sum, { size }) => sum + size, 0);
    if (tf.getBackend() !== 'wasm' && weightCount > mostMovedWeights)
      return 'its weights are too large for the memory of wasm';
    try {
      return onWasm(tf, () => (trace ??= openSampleTracer(tf, threads))(eager, inputs, weights));
    } catch (error) {
      // If the function itself is wrong, its eager run throws the same error.
      return error instanceof Error ? error.message : String(error);
    }
  }

  return {
    run(inputs) {
      if (mixesSamples || !mayCompile(tf) || !hasWasm(tf) || !isBatch(Object.values(inputs)))
        return eager(inputs);
      const key = Object.entries(inputs)
        .map(([name, { dtype, shape }]) => `${name} ${dtype} ${shape.slice(1).join()}`)
        .join(';');
      let results: ReturnType<BatchFunction> | undefined;
      const traced = traces.get(key, () => {
        const made = traceOrExplain(inputs);
        // A function that fails eagerly too is traced again: it may have lacked a network.
        if (typeof made === 'string') results = eager(inputs);
        return made;
      });
      if (typeof traced === 'object') {
        const [count] = Object.values(inputs)[0]!.shape;
        if (mayBranch && !onWasm(tf, () => traced.holdsFor(count, listWeights())))
          return eager(inputs);
        const found = onWasm(tf, () => traced.run(inputs, listWeights()));
        if (!mayMixSamples || checked.has(traced)) return found;
        const isMixing = onWasm(tf, () => isMixingSamples(tf, eager, inputs, found));
        if (isMixing === false) checked.add(traced);
        if (isMixing !== true) return found;
        mixesSamples = true;
        tf.dispose(found);
        traces.drop(key);
        return eager(inputs);
      }
      results ??= eager(inputs);
      refuseIfCompilingIsRequired(traced);
      return results;
    },
    dispose() {
      traces.clear();
      trace = undefined;
    },
  };
}

/** Whether tensors hold numbers for the same samples, of which there is at least one. */
const isBatch = (tensors: readonly Tensor[]): boolean =>
  tensors.length > 0 &&
  tensors.every(
    ({ dtype, shape, size }) =>
      dtype !== 'string' &&
      dtype !== 'complex64' &&
      size > 0 &&
      shape.length > 0 &&
      shape[0] === tensors[0]!.shape[0],
  );
