/**
 * The arithmetic of a run (`shared/src/protocol/run-settings.ts`) decides which kernels TensorFlow uses, and TensorFlow reads that once, while it
 * loads. A worker loads it before it knows the run: it loads it for new runs, and starts itself again for an older one.
 */
import {
  arithmeticVariable,
  type BackendName,
  LockstepError,
  newestArithmetic,
  replaceProcess,
  type RunSettings,
  system,
} from '@lockstep/shared';

/** The process's environment variables, copied before libraries add their own. */
const environment = { ...process.env };
const loadedArithmetic = environment[arithmeticVariable] === '1' ? 1 : newestArithmetic;

/** Whether this process makes TensorFlow use oneDNN. For runs with the oldest arithmetic (1), TensorFlow or the user decides. */
export const usesOneDnn = loadedArithmetic > 1;
export const kernelEnvironment: Readonly<Record<string, string>> = usesOneDnn ? { TF_ENABLE_ONEDNN_OPTS: '1' } : {};

export interface Restart {
  /** Checks that the loaded TensorFlow has the kernels for the run. Throws `stopped` if this program has to start again. */
  check(run: Pick<RunSettings, 'arithmetic'>): void;
  /** Starts this program again if it ended for the reason that `check` threw. Throws `backend-unavailable` if it cannot. */
  after(reason: string): void;
}

/** Returns the means to restart this program for a run's older arithmetic. `isRepeatable`: whether it could read its input again. */
export function createRestart(backend: string, isRepeatable: boolean): Restart {
  let wanted = loadedArithmetic;
  const reason = (): string => `it starts again, for the arithmetic ${wanted} of this run`;
  return {
    check({ arithmetic = 1 }) {
      // TensorFlow has this choice only on Linux.
      if (backend !== ('tensorflow' satisfies BackendName) || !system.isLinux) return;
      wanted = arithmetic === 1 ? 1 : newestArithmetic;
      if (wanted !== loadedArithmetic) throw new LockstepError('stopped', reason());
    },
    after(why) {
      if (wanted === loadedArithmetic || why !== reason()) return;
      if (isRepeatable) replaceProcess({ ...environment, [arithmeticVariable]: String(wanted) });
      const cure = `start it with ${arithmeticVariable}=${wanted} in its environment`;
      const sentence = `The run has the arithmetic ${wanted}, and this worker cannot start itself again: ${cure}.`;
      throw new LockstepError('backend-unavailable', sentence);
    },
  };
}
