/** How a worker with `--backend auto` comes to the backend and the device that a run asks for. */
import {
  type BackendName,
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
  /** The worker's NVIDIA GPU, if it has one. It keeps one that `--gpu` has `named`. */
  readonly gpu: 'named' | 'found' | undefined;
  /** The backend that is loaded now. */
  readonly current: () => { readonly backend: string; readonly isOnGpu?: true };
  /** Throws `backend-unavailable` or `gpu-unavailable`, and then keeps the backend that it had. */
  readonly load: (name: BackendName, isOnGpu: boolean) => Promise<void>;
  readonly createCompute: () => Promise<Compute>;
  readonly hasTensorFlow: () => boolean;
}

/** Predicts whether `followRun` will load another backend than `jit` on a CPU. It loads none. */
export function leavesJit(
  { backends = [] }: Pick<Run, 'backends'>,
  hasTensorFlow: Switchable['hasTensorFlow'],
): boolean {
  const first = backends
    .filter((name) => runsOn(name, 'cpu'))
    .find((name) => name !== 'tensorflow' || hasTensorFlow());
  return first !== undefined && first !== 'jit';
}

/**
 * Builds a run's networks on the first of its backends that loads, on the GPU before the CPU, or else
 * on the present one. If one on the CPU fails with them, its `fallback` gets its turn.
 */
export async function followRun(
  run: Pick<Run, 'gpuBackends' | 'backends' | 'generatesOnly'>,
  { gpu, current, load, createCompute, hasTensorFlow }: Switchable,
  log: Pick<Logger, 'debug' | 'warn'>,
): Promise<Compute> {
  const { gpuBackends = [], backends = [], generatesOnly } = run;
  async function loads(name: string, isOnGpu = false): Promise<boolean> {
    if (!runsOn(name, isOnGpu ? 'nvidia-gpu' : 'cpu')) return false;
    const present = current();
    try {
      if (name !== present.backend || isOnGpu !== (present.isOnGpu === true))
        await load(name, isOnGpu);
      return true;
    } catch (error) {
      if (!(error instanceof LockstepError)) throw error;
      const isLastOnGpu = isOnGpu && name === gpuBackends.at(-1);
      log[isLastOnGpu ? 'warn' : 'debug'](`Backend ${name} was skipped: ${error.message}`);
      return false;
    }
  }

  // A run of `jit` that was planned for CPUs has the same bits on a GPU.
  const onGpu = [...gpuBackends, ...(gpu === 'named' ? backends.slice(0, 1) : [])];
  for (const name of gpu === undefined ? [] : onGpu)
    if (await loads(name, true)) return createCompute();
  if (gpu === 'named') return createCompute();
  for (const name of backends) if (await loads(name)) break;
  const first = current().backend;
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
