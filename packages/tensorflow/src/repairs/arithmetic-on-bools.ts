/**
 * Kernels that TF.js also calls with tensors of bool, as 0 and 1:
 * `tf.mean(logits.argMax(1).equal(label))` is an accuracy. Its `cpu` backend computes them. On wasm
 * most of these kernels read beyond the tensor, and TensorFlow refuses most types that it was not
 * given.
 */
import type { DataType, TensorInfo } from '@tensorflow/tfjs';

const closedKernels = ['Abs', 'Max', 'Min', 'Multiply', 'Relu', 'Relu6', 'Round', 'Sign', 'Square'];
const binaryKernels = [
  'Add',
  'Atan2',
  'FloorDiv',
  'Mod',
  'Pow',
  'Prelu',
  'RealDiv',
  'SquaredDifference',
  'Sub',
];
const unaryKernels = [
  'ClipByValue',
  'Cumprod',
  'Cumsum',
  'Exp',
  'LeakyRelu',
  'Log1p',
  'Mean',
  'Neg',
  'Reciprocal',
  'Softplus',
  'Step',
];

/**
 * Kernels that TF.js also calls with tensors of bools: the name of each kernel, and the type of its
 * results for bools.
 */
export const countingKernels: readonly (readonly [string, 'bool' | 'float32'])[] = [
  ...closedKernels.map((name) => [name, 'bool'] as const),
  ...[...binaryKernels, ...unaryKernels].map((name) => [name, 'float32'] as const),
];

interface Steps<T extends TensorInfo> {
  readonly run: (inputs: Readonly<Record<string, T>>) => T;
  readonly cast: (input: T, dtype: DataType) => T;
  readonly free: (tensor: T) => void;
}

/**
 * Runs a kernel after casting its inputs of the given `types` to float32. Returns undefined if no
 * input has such a type.
 */
export function onNumbers<T extends TensorInfo>(
  inputs: Readonly<Record<string, T | undefined>>,
  types: readonly DataType[],
  resultType: DataType,
  { run, cast, free }: Steps<T>,
): T | undefined {
  const operands = Object.entries(inputs).filter(
    (entry): entry is [string, T] => entry[1] !== undefined && types.includes(entry[1].dtype),
  );
  if (operands.length === 0) return undefined;
  const numbers = operands.map(([name, input]) => [name, cast(input, 'float32')] as const);
  const result = run({ ...inputs, ...Object.fromEntries(numbers) } as Record<string, T>);
  for (const [, each] of numbers) free(each);
  if (result.dtype === resultType) return result;
  const converted = cast(result, resultType);
  free(result);
  return converted;
}
