/** Takes over the calls of TF.js's kernels. */
import type { Tf } from '@lockstep/shared';
import type { KernelConfig, KernelFunc, TensorInfo } from '@tensorflow/tfjs';

export type KernelArguments = Parameters<KernelFunc>[0];

/** Kernels that return a list, also of one tensor. */
const returningLists: ReadonlySet<string> = new Set(['SplitV', 'Unpack']);

/** A kernel's results in the form in which it returns them. */
export const asReturned = (name: string, results: TensorInfo[]): ReturnType<KernelFunc> =>
  results.length > 1 || returningLists.has(name) ? results : results[0]!;

/** The inputs that a call has, by name. */
export const listInputs = ({ inputs }: KernelArguments): [string, TensorInfo][] =>
  Object.entries(inputs).filter((entry): entry is [string, TensorInfo] => Boolean(entry[1]));

/** Like JSON, which would not tell -0 from 0, or one infinity from the other. */
function describeAttribute(value: unknown): string {
  if (typeof value !== 'object' || value === null)
    return Object.is(value, -0) ? '-0' : String(value);
  if (Array.isArray(value)) return `[${value.map(describeAttribute).join()}]`;
  let text = '';
  for (const [key, each] of Object.entries(value)) text += `${key}: ${describeAttribute(each)}, `;
  return `{${text}}`;
}

/** A text that is the same for calls that differ only in the elements of their inputs. */
export function describeCall(name: string, given: KernelArguments): string {
  let text = `${name} ${describeAttribute(given.attrs)}`;
  for (const [key, { shape, dtype }] of listInputs(given))
    text += ` ${key} ${dtype} ${shape.join()}`;
  return text;
}

/** Has a function answer in place of all kernels of a backend, until they are restored. */
export function interceptKernels(
  tf: Tf,
  backendName: string,
  answer: (kernel: KernelConfig, given: KernelArguments) => ReturnType<KernelFunc>,
) {
  const kernels = tf
    .getKernelsForBackend(backendName)
    .map((kernel) => ({ kernel, own: { ...kernel } }));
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
    restore: (): void => kernels.forEach(({ kernel, own }) => (kernel.kernelFunc = own.kernelFunc)),
  };
}
