import type { Tf } from '@lockstep/shared';
import type { KernelFunc, TensorInfo } from '@tensorflow/tfjs';

export type Result = TensorInfo | TensorInfo[];

/**
 * Computes a kernel's result, or returns undefined to leave it to `replaced`, the former kernel.
 * Inputs and result are the caller's.
 */
export type Compute<Context, In, Attributes> = (
  context: Context,
  inputs: In,
  attributes: Attributes,
  replaced: (inputs: In, attributes: Attributes) => TensorInfo,
) => Result | undefined;

/** Replaces a kernel of TF.js. `contextOf` makes the first argument of `compute`. */
export function replaceKernelOn<Context, In extends object, Attributes extends object>(
  tf: Tf,
  backendName: string,
  kernelName: string,
  contextOf: (backend: object) => Context,
  compute: Compute<Context, In, Attributes>,
): void {
  const config = findKernel(tf, kernelName, backendName);
  const kernelFunc: KernelFunc = (call) => {
    const replaced = (inputs: object, attributes?: object): Result => {
      if (config === undefined)
        throw new Error(`TF.js has no kernel ${kernelName} for the backend ${backendName}`);
      return config.kernelFunc({ ...call, inputs, attrs: attributes } as typeof call);
    };
    const inputs = call.inputs as unknown as In;
    const result = compute(
      contextOf(call.backend),
      inputs,
      (call.attrs ?? {}) as Attributes,
      replaced as () => TensorInfo,
    );
    return result ?? replaced(call.inputs, call.attrs);
  };
  if (config !== undefined) tf.unregisterKernel(kernelName, backendName);
  tf.registerKernel({ ...config, kernelName, backendName, kernelFunc });
}

/**
 * The kernel that TF.js has under this name. TF.js declares the result as always present; for an
 * unknown kernel it is undefined.
 */
export function findKernel(
  tf: Tf,
  kernelName: string,
  backendName: string,
): ReturnType<Tf['getKernel']> | undefined {
  return tf.getKernel(kernelName, backendName);
}

/** Registers a gradient of Lockstep's, with the mark by which `fit` tells it from one of a script. */
export function replaceGradient(tf: Tf, gradient: ReturnType<Tf['getGradient']>): void {
  Reflect.set(gradient.gradFunc, Symbol.for('lockstep.repair'), true);
  tf.registerGradient(gradient);
}

/**
 * Replaces a method of TF.js's engine by what `replace` makes of the stock one, also if it has been
 * replaced already. Returns a function that undoes it.
 */
export function replaceEngineMethod<Method extends (...parameters: never[]) => unknown>(
  tf: Tf,
  name: 'runKernel' | 'addTapeNode',
  replace: (stock: Method) => Method,
): () => void {
  const engine = tf.engine();
  // An own property hides the class's method; deleting it restores the method.
  const before = Object.getOwnPropertyDescriptor(engine, name);
  Reflect.deleteProperty(engine, name);
  Reflect.set(engine, name, replace((Reflect.get(engine, name) as Method).bind(engine) as Method));
  return () =>
    void (before
      ? Object.defineProperty(engine, name, before)
      : Reflect.deleteProperty(engine, name));
}
