/**
 * Compiles single calls of kernels in eager code: to speed up TF.js's backend `cpu`, which is plain
 * JavaScript, or to get the results of compiled code. Tensors stay where they are, so the program that
 * owns this TF.js notices nothing but other last bits.
 */
import {
  compile,
  createGraph,
  filled,
  IndexOutOfRange,
  input,
  TensorTooLarge,
} from '@lockstep/compiler';
import { elementCount, type Tf } from '@lockstep/shared';
import type { TensorInfo } from '@tensorflow/tfjs';
import {
  asReturned,
  describeCall,
  interceptKernels,
  type KernelArguments,
  listInputs,
} from '../recording/intercept-kernels.ts';
import { createKernelTranslator, type TranslateKernel } from './kernels/index.ts';
import type { Typed } from './kernels/rule.ts';
import { type Bound, boundArray, type Executable, loadPlan } from './runtime/executable.ts';
import { findProcessor, hasJit } from './runtime/processor.ts';

/** With fewer elements in its inputs and results, `cpu` computes a call in less time than compiling takes. */
const smallestCall = 2 ** 14;

/** Kernels of `cpu` that usually copy nothing. */
const sharingMemory: ReadonlySet<string> = new Set(['Reshape', 'ExpandDims', 'Identity', 'Cast']);

/** The kernels whose results round to a limit, from an argument on that depends on their formula. */
const saturating = /^(Sigmoid|Tanh|Softmax|Softplus|Exp|Expm1|Erf|Elu|Selu)$/;

/** Selects the calls to compile: first by their arguments, and then once for each shape. */
interface Selection {
  readonly isCandidate: (name: string, inputs: readonly TensorInfo[]) => boolean;
  readonly isWorthwhile?: (inputs: readonly TensorInfo[], results: readonly Typed[]) => boolean;
}

interface CompiledCall {
  readonly executable: Executable;
  readonly results: readonly Typed[];
}

/** Whether large models are too slow for this TF.js, even `withCompiledKernels`. */
export const staysInJavaScript = (tf: Tf): boolean => tf.getBackend() === 'cpu' && !hasJit();

/** Runs synchronous code. On any backend but `cpu`, and where `jit` cannot run, nothing changes. */
export function withCompiledKernels<Result>(tf: Tf, run: () => Result): Result {
  const selection: Selection = {
    isCandidate: (name, inputs) => !sharingMemory.has(name) && inputs.every(hasWords),
    isWorthwhile: (inputs, results) => isLarge(inputs, results) && !staysInJavaScript(tf),
  };
  return tf.getBackend() === 'cpu' ? compilingCalls(tf, selection, run) : run();
}

/**
 * Runs synchronous code on `jit` so that it saturates where compiled code does. The compiled sigmoid is
 * 1 from 16.7 on, and that of `wasm` only from 17.4. Training reaches that gap first, so `wasm` alone
 * would not repeat the `log(1 - p)` that has ended a run. `varies` is false for constants, which
 * `wasm` computes in training too.
 */
export const withCompiledSaturation = <Result>(
  tf: Tf,
  varies: (info: TensorInfo) => boolean,
  run: () => Result,
): Result =>
  compilingCalls(tf, { isCandidate: (name, [x]) => saturating.test(name) && varies(x!) }, run);

function compilingCalls<Result>(
  tf: Tf,
  { isCandidate, isWorthwhile = () => true }: Selection,
  run: () => Result,
): Result {
  const translate = createKernelTranslator(tf);
  const compiled = new Map<string, CompiledCall | undefined>();
  const { restore } = interceptKernels(tf, tf.getBackend(), ({ kernelName, kernelFunc }, given) => {
    const inputs = listInputs(given).map(([, info]) => info);
    if (!isCandidate(kernelName, inputs)) return kernelFunc(given);
    const scalars = inputs.map((info) => scalarOf(tf, info));
    const key = `${describeCall(kernelName, given)} ${scalars.join()}`;
    if (!compiled.has(key)) {
      const results = translateCall(translate, kernelName, given, scalars);
      const isCompiled = results !== undefined && isWorthwhile(inputs, results);
      compiled.set(key, isCompiled ? compileCall(results) : undefined);
    }
    const call = compiled.get(key);
    const results = call && runCall(tf, call, inputs);
    return results === undefined ? kernelFunc(given) : asReturned(kernelName, results);
  });
  try {
    return run();
  } finally {
    restore();
    for (const call of compiled.values()) call?.executable.close();
  }
}

const hasWords = ({ dtype }: TensorInfo): boolean => dtype !== 'string' && dtype !== 'complex64';

/** A scalar is compiled as a constant, which the rules for some kernels need. */
const scalarOf = (tf: Tf, { dataId, shape, dtype }: TensorInfo): number | undefined =>
  shape.length === 0 && dtype === 'float32'
    ? (tf.backend().readSync(dataId)[0] as number)
    : undefined;

function translateCall(
  translate: TranslateKernel,
  name: string,
  given: KernelArguments,
  scalars: readonly (number | undefined)[],
): Typed[] | undefined {
  const entries = listInputs(given);
  const nodes = entries.map(([, { shape, dtype }], index) => ({
    node: scalars[index] === undefined ? input(index, shape) : filled(scalars[index]),
    dtype,
  }));
  // A single call does not show whether a convolution counts (`counting.ts`).
  const attributes = { ...given.attrs, isCount: true };
  return translate(name, { names: entries.map(([key]) => key), attributes }, nodes);
}

const isLarge = (inputs: readonly TensorInfo[], results: readonly Typed[]): boolean =>
  [...inputs, ...results.map(({ node }) => node)].reduce(
    (sum, { shape }) => sum + elementCount(shape),
    0,
  ) >= smallestCall;

/** Undefined for a tensor that is too large. */
function compileCall(results: readonly Typed[]): CompiledCall | undefined {
  const { calls, target } = findProcessor();
  try {
    const graph = createGraph(results.map(({ node }) => node));
    return { executable: loadPlan(calls, compile(graph, { target, threads: 1 })), results };
  } catch (error) {
    if (error instanceof TensorTooLarge) return undefined;
    throw error;
  }
}

/** Undefined for an index that is out of range, which the kernel of `cpu` says in TF.js's words. */
function runCall(
  tf: Tf,
  { executable, results }: CompiledCall,
  inputs: readonly TensorInfo[],
): TensorInfo[] | undefined {
  const backend = tf.backend();
  const { calls } = findProcessor();
  // A plan has a bool as a float32.
  const arrayFor = (dtype: string) => (dtype === 'int32' ? Int32Array : Float32Array);
  const bind = (values: Float32Array | Int32Array): Bound => boundArray(calls, values);
  const given = inputs.map(({ dataId, dtype }) => {
    const [values, Words] = [backend.readSync(dataId) as Uint8Array, arrayFor(dtype)];
    return values instanceof Words ? values : new Words(values);
  });
  const made = results.map(({ node, dtype }) => new (arrayFor(dtype))(elementCount(node.shape)));
  const run = executable.begin({ inputs: given.map(bind), outputs: made.map(bind) });
  try {
    run.compute();
  } catch (error) {
    if (error instanceof IndexOutOfRange) return undefined;
    throw error;
  } finally {
    run.close();
  }
  return results.map(({ node, dtype: name }, index) => {
    const [shape, dtype] = [[...node.shape], name as TensorInfo['dtype']];
    const values = dtype === 'bool' ? new Uint8Array(made[index]!) : made[index]!;
    return { dataId: backend.write(values, shape, dtype), shape, dtype };
  });
}
