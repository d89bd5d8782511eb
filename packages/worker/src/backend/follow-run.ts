/** How a worker with `--backend auto` on a CPU comes to the backend that a run asks for. */
import {
  type BackendName,
  backendNames,
  fromReason,
  LockstepError,
  type Logger,
  msg,
  runsOn,
  toReason,
  traitsOf,
} from '@lockstep/shared';
import type { Compute } from '../compute/compute-interface.ts';
import type { Run } from '../core/events.ts';

export interface Switchable {
  /** The backend that is loaded now. */
  readonly current: () => string;
  /** Throws `backend-unavailable`, and then keeps the backend that it had. */
  readonly load: (name: BackendName) => Promise<void>;
  readonly createCompute: () => Promise<Compute>;
  readonly hasTensorFlow: () => boolean;
}

/** Predicts whether `followRun` will load another backend than `jit`. It loads none. */
export function leavesJit(
  { backends = [] }: Pick<Run, 'backends'>,
  hasTensorFlow: Switchable['hasTensorFlow'],
): boolean {
  const first = backends
    .filter(isCpuBackend)
    .find((name) => name !== 'tensorflow' || hasTensorFlow());
  return first !== undefined && first !== 'jit';
}

const isCpuBackend = (wanted: string): wanted is BackendName =>
  backendNames.some((name) => name === wanted && runsOn(name, 'cpu'));

/**
 * Builds a run's networks on the first of its backends that loads, or else on the present one. If
 * that fails with them, its `fallback` gets its turn.
 */
export async function followRun(
  { backends = [], generatesOnly }: Pick<Run, 'backends' | 'generatesOnly'>,
  { current, load, createCompute, hasTensorFlow }: Switchable,
  log: Pick<Logger, 'debug' | 'warn'>,
): Promise<Compute> {
  async function loads(name: string): Promise<boolean> {
    if (!isCpuBackend(name)) return false;
    try {
      if (name !== current()) await load(name);
      return true;
    } catch (error) {
      if (!(error instanceof LockstepError)) throw error;
      log.debug(`Backend ${name} was skipped: ${error.message}`);
      return false;
    }
  }

  for (const name of backends) if (await loads(name)) break;
  const first = current();
  const { fallback = first } = traitsOf(first);
  const mayYield = backends.indexOf(fallback) > backends.indexOf(first) && hasTensorFlow();
  if (!mayYield) return createCompute();
  let compute: Compute | undefined;
  try {
    compute = await createCompute();
    // This computes every function of the recipe. Its result is kept for READY.
    if (generatesOnly !== true) await compute.fingerprint();
    return compute;
  } catch (error) {
    if (error instanceof LockstepError && error.code === 'stopped') throw error;
    compute?.dispose();
    if (!(await loads(fallback))) throw error;
    const next = await createCompute();
    if (generatesOnly !== true) await next.fingerprint();
    const [reason] = (error instanceof Error ? error.message : String(error)).split('\n');
    const sentence = `This model runs on TensorFlow, since ${first} failed with it: ${reason}`;
    log.warn(sentence);
    return withRemark(next, sentence);
  }
}

/** Has the coordinator show a sentence, before what the checks of the recipe have to say. */
function withRemark(compute: Compute, sentence: string): Compute {
  return {
    ...compute,
    async fingerprint(warn) {
      let remark = toReason(sentence);
      const hash = await compute.fingerprint(
        (own) => (remark = toReason(msg`${sentence} ${fromReason(own)}`)),
      );
      warn?.(remark);
      return hash;
    },
  };
}
