import type { Tf } from '@lockstep/shared';
import type { KernelFunc, TensorInfo } from '@tensorflow/tfjs';

export type Gradient = ReturnType<Tf['getGradient']>;
export type Result = TensorInfo | TensorInfo[];

/**
 * Computes a kernel's result, or returns undefined to leave it to `replaced`, the former kernel.
 * Inputs and result are the caller's.
 */
type Compute<Host> = (
  host: Host,
  inputs: never,
  attributes: never,
  replaced: (inputs: object, attributes: object) => TensorInfo,
) => Result | undefined;

/** Kernels by their names in TF.js. */
export type TableOfKernels<Host> = Readonly<Record<string, Compute<Host>>>;

/**
 * Replaces or adds kernels of a backend. Those of a later table are asked first. `hostOf` makes the
 * first argument of each.
 */
export function replaceKernels<Host>(
  tf: Tf,
  backendName: string,
  hostOf: (backend: object) => Host,
  tables: readonly TableOfKernels<Host>[],
): void {
  for (const [kernelName, compute] of tables.flatMap((table) => Object.entries(table))) {
    const config = findKernel(tf, kernelName, backendName);
    const kernelFunc: KernelFunc = (call) => {
      const replaced = (inputs: object, attributes?: object): TensorInfo => {
        if (config === undefined)
          throw new Error(`TF.js has no kernel ${kernelName} for the backend ${backendName}`);
        return config.kernelFunc({
          ...call,
          inputs,
          attrs: attributes,
        } as typeof call) as TensorInfo;
      };
      const { backend, inputs, attrs } = call;
      const result = compute(hostOf(backend), inputs as never, (attrs ?? {}) as never, replaced);
      return result ?? replaced(inputs, attrs);
    };
    if (config !== undefined) tf.unregisterKernel(kernelName, backendName);
    tf.registerKernel({ ...config, kernelName, backendName, kernelFunc });
  }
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
export function replaceGradient(tf: Tf, gradient: Gradient): void {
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
