import type { Tensor, Tf } from '@lockstep/shared';

/**
 * One call of a TF.js kernel. Those that take a list, such as Concat, have its indices as the names
 * of their inputs.
 */
export interface KernelCall {
  readonly name: string;
  readonly inputs: Readonly<Record<string, Tensor>>;
  readonly attributes: Readonly<Record<string, unknown>>;
  readonly outputs: readonly Tensor[];
}

/** The kernels whose output has the elements of their input, in the same order. */
export const reshaping: ReadonlySet<string> = new Set(['Reshape', 'ExpandDims', 'Identity']);

/** Whether an operation of TF.js, such as 'divNoNan', is running. */
export const isWithin = (tf: Tf, operation: string): boolean =>
  tf.engine().state.scopeStack.some(({ name }) => name === `${operation}__op`);

/** One call of an operation with a gradient of its own, from `tf.customGrad`. */
export interface CustomCall {
  readonly inputs: KernelCall['inputs'];
  readonly output: Tensor;
  /** Computes the gradient of each input, given that of the output. */
  readonly backward: (dy: Tensor) => Record<string, () => Tensor>;
}

interface KernelParameters {
  /** Absent for an operation with a gradient of its own, which calls kernels. */
  readonly kernelName?: string;
  readonly inputs: Readonly<Record<string, Tensor | undefined>>;
  readonly attrs?: KernelCall['attributes'];
}

interface CustomParameters {
  readonly inputs: KernelCall['inputs'];
  readonly forwardFunc: (backend: unknown, save: (tensors: Tensor[]) => void) => Tensor;
  readonly backwardsFunc: (dy: Tensor, saved: Tensor[]) => Record<string, () => Tensor>;
}

interface Engine {
  runKernel(name: string, inputs: KernelCall['inputs'], attributes?: object): Tensor | Tensor[];
  runKernelFunc(parameters: KernelParameters): Tensor | Tensor[];
  readSync(dataId: object): unknown;
}

export interface Watcher {
  /** Called before each kernel that `ran` is told. Returns the inputs that it gets. */
  prepare?(name: string, inputs: KernelCall['inputs']): KernelCall['inputs'];
  /** Called after each kernel, except those that another kernel or the watcher itself calls. */
  ran(call: KernelCall): void;
  /**
   * Called after `ran`, with the call as an operation has made it. A correction may have answered it
   * with other kernels.
   */
  answered?(call: KernelCall): void;
  /** Called after an operation with a gradient of its own. `ran` has been told its kernels. */
  ranCustom?(call: CustomCall): void;
  /** Called when JavaScript reads the values of a tensor. */
  read?(dataId: object): void;
}

/** Runs a function, and tells a watcher what it computes. */
export function watchKernels<T>(tf: Tf, watcher: Watcher, run: () => T): T {
  const engine = tf.engine() as unknown as Engine;
  // oxlint-disable-next-line typescript/unbound-method -- they are called on the engine, and put back.
  const { runKernel, runKernelFunc, readSync } = engine;
  const methods = { runKernel, runKernelFunc, readSync };
  const own = Object.fromEntries(
    Object.entries(methods).filter(([name]) => Object.hasOwn(engine, name)),
  );
  /**
   * While a kernel runs: the copies that the tape makes for its gradient, which are told after it.
   */
  let copies: KernelCall[] | undefined;
  const call = (parameters: KernelParameters) => {
    const result = runKernelFunc.call(engine, parameters);
    const given = Object.entries(parameters.inputs).filter(
      (entry): entry is [string, Tensor] => entry[1] instanceof tf.Tensor,
    );
    const { kernelName: name = '', attrs: attributes = {} } = parameters;
    return {
      result,
      made: { name, inputs: Object.fromEntries(given), attributes, outputs: [result].flat() },
    };
  };
  function callCustom(parameters: CustomParameters): Tensor {
    let saved: Tensor[] = [];
    const forwardFunc: CustomParameters['forwardFunc'] = (backend, save) =>
      parameters.forwardFunc(backend, (tensors) => {
        saved = tensors.map((each) => tf.keep(each.clone()));
        save(tensors);
      });
    try {
      const saving = { ...parameters, forwardFunc };
      const output = runKernelFunc.call(engine, saving) as Tensor;
      const backward: CustomCall['backward'] = (dy) => parameters.backwardsFunc(dy, saved);
      watcher.ranCustom!({ inputs: parameters.inputs, output, backward });
      return output;
    } finally {
      tf.dispose(saved);
    }
  }
  engine.runKernel = (name, inputs, attributes) => {
    const result = runKernel.call(engine, name, inputs, attributes);
    if (copies === undefined)
      watcher.answered?.({ name, inputs, attributes: { ...attributes }, outputs: [result].flat() });
    return result;
  };
  engine.runKernelFunc = (parameters) => {
    const { kernelName } = parameters;
    if (kernelName === undefined && copies === undefined && watcher.ranCustom !== undefined)
      return callCustom(parameters as CustomParameters);
    if (kernelName === undefined || (copies !== undefined && kernelName !== 'Identity'))
      return runKernelFunc.call(engine, parameters);
    if (copies !== undefined) {
      const { result, made } = call(parameters);
      copies.push(made);
      return result;
    }
    const inputs = watcher.prepare?.(kernelName, parameters.inputs as KernelCall['inputs']);
    copies = [];
    try {
      const { result, made } = call({ ...parameters, inputs: inputs ?? parameters.inputs });
      const own = [...Object.values(made.inputs), ...made.outputs];
      for (const each of [made, ...copies.filter((copy) => own.includes(copy.inputs['x']!))])
        watcher.ran(each);
      return result;
    } finally {
      copies = undefined;
    }
  };
  engine.readSync = (dataId) => {
    if (copies === undefined) watcher.read?.(dataId);
    return readSync.call(engine, dataId);
  };
  try {
    return run();
  } finally {
    // Own properties hide the class's methods; deleting them restores the methods.
    for (const name of Object.keys(methods)) Reflect.deleteProperty(engine, name);
    Object.assign(engine, own);
  }
}
