/**
 * The arithmetic of a run (`shared/src/protocol/arithmetic.ts`) decides which kernels TensorFlow
 * and XLA use, and they read that once, while it loads. A worker loads it before it knows the run:
 * it loads it for new runs, and starts itself again for an older one. A persistent worker also does
 * so after a failure, which may have left tensors and graphs behind.
 */
import {
  arithmeticHas,
  type ArithmeticSwitch,
  arithmeticVariable,
  canReplaceProcess,
  formatArithmetic,
  LockstepError,
  parseArithmetic,
  replaceProcess,
  resolveArithmetic,
  type RunSettings,
  system,
  traitsOf,
} from '@lockstep/shared';

/** The process's environment variables, copied before libraries add their own. */
const environment = { ...process.env };
const loadedArithmetic = parseArithmetic(environment[arithmeticVariable]);

/**
 * Whether this process makes TensorFlow use oneDNN. For runs with the oldest arithmetic (1),
 * TensorFlow or the user decides.
 */
export const usesOneDnn = arithmeticHas(loadedArithmetic, 'usesOneDnn');
export const kernelEnvironment: Readonly<Record<string, string>> = usesOneDnn
  ? { TF_ENABLE_ONEDNN_OPTS: '1' }
  : {};

/** Whether this process gives XLA its flags for a GPU. */
export const tunesXla = arithmeticHas(loadedArithmetic, 'tunesXla');

/** Whether this process takes only the first engine that cuDNN proposes for a convolution. */
export const pinsEngine = arithmeticHas(loadedArithmetic, 'pinsCudnnEngine');
/**
 * The variables that make cuDNN's engines depend on the model of GPU and on the shapes alone. With
 * autotuning, TensorFlow tries the first deterministic engine, and silently takes another, with other
 * last bits, if its workspace is not free. Without, the convolution fails then.
 */
export const engineEnvironment: Readonly<Record<string, string>> = pinsEngine
  ? {
      TF_CUDNN_USE_AUTOTUNE: '0',
      // Only the GPU's memory limits a workspace.
      TF_CUDNN_WORKSPACE_LIMIT_IN_MB: String(2 ** 20),
      // No engine is tried, so the guarded copy of its output would only take memory.
      TF_DISABLE_RZ_CHECK: '1',
    }
  : {};

export interface Restart {
  /**
   * Checks that the loaded TensorFlow has the kernels for the run. Throws `stopped` if this program
   * has to start again. `backend`: the one that it has changed to.
   */
  check(
    run: Partial<Pick<RunSettings, 'arithmetic' | 'arithmeticWithout' | 'execution'>>,
    backend?: string,
  ): void;
  /**
   * Starts this program again if it ended for the reason that `check` threw. Throws
   * `backend-unavailable` if it cannot.
   */
  after(reason: string): void;
  /** Makes the next `check` ask for a restart, if this program is able to restart itself. */
  noteFailure(): void;
}

/**
 * Returns the means to restart this program for a run's older arithmetic. `isRepeatable`: whether
 * it could read its input again.
 */
export function createRestart(firstBackend: string, isRepeatable: boolean): Restart {
  const loaded = formatArithmetic(loadedArithmetic);
  let wanted = loaded;
  let hasFailed = false;
  const isDue = (): boolean => hasFailed || wanted !== loaded;
  const reason = (): string =>
    wanted === loaded
      ? 'it starts again, to free the memory of the run that failed'
      : `it starts again, for the arithmetic ${wanted} of this run`;
  return {
    noteFailure: () => void (hasFailed = isRepeatable && canReplaceProcess()),
    check(run, backend = firstBackend) {
      const arithmetic = resolveArithmetic(run);
      const differs = (name: ArithmeticSwitch): boolean =>
        arithmeticHas(arithmetic, name) !== arithmeticHas(loadedArithmetic, name);
      const { library } = traitsOf(backend);
      // TensorFlow has the choice of oneDNN only on Linux.
      const hasOtherKernels = library === 'tensorflow' && system.isLinux && differs('usesOneDnn');
      const hasOtherFlags =
        library === 'cuda' &&
        (differs('pinsCudnnEngine') || (run.execution === 'xla' && differs('tunesXla')));
      wanted = hasOtherKernels || hasOtherFlags ? formatArithmetic(arithmetic) : loaded;
      if (isDue()) throw new LockstepError('stopped', reason());
    },
    after(why) {
      if (!isDue() || why !== reason()) return;
      if (isRepeatable) replaceProcess({ ...environment, [arithmeticVariable]: wanted });
      if (wanted === loaded)
        throw new LockstepError(
          'backend-unavailable',
          `This worker could not restart ${process.execPath} after a failed run. Start the worker again.`,
        );
      const cure = `start the worker with ${arithmeticVariable}=${wanted} in its environment`;
      const sentence = `The run uses the arithmetic ${wanted}, which needs a restart of this worker, and the worker cannot restart itself: ${cure}.`;
      throw new LockstepError('backend-unavailable', sentence);
    },
  };
}
