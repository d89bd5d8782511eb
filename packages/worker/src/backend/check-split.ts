/** Has a worker prove, as it builds a run's networks, that batches may be split into the run's shards. */
import { findLauncher, LockstepError, type Split, systemClock, type Timer } from '@lockstep/shared';
import type { Compute } from '../compute/compute-interface.ts';
import type { Run } from '../core/events.ts';
import { ProcessEnded, startTeamProcess, type TeamProcess } from '../team/team-process.ts';

const proofTimeoutMs = 600_000;
/** The process waits so long for a script's next model, since it takes longer to start than to prove. */
const idleMs = 10_000;

/**
 * Builds and checks a run's networks, and adds the proof's result. Their own errors come first,
 * since they say more than that a function could not be traced.
 */
export async function withProof(
  run: Run,
  create: (run: Run) => Promise<Compute>,
  judge: () => Promise<Split>,
): Promise<Compute> {
  async function build(built: Run): Promise<Compute> {
    const compute = await create(built);
    try {
      // Its result is kept for READY.
      if (run.skipsFingerprint !== true) await compute.fingerprint();
      return compute;
    } catch (error) {
      compute.dispose();
      throw error;
    }
  }
  let compute: Compute;
  try {
    compute = await build(run);
  } catch (error) {
    const isRefused = error instanceof LockstepError && error.code === 'recipe-invalid';
    const split = isRefused && run.shardCount > 1 ? await judge().catch(() => {}) : undefined;
    if (split?.obstacle === undefined) throw error;
    // Its code may work for a whole batch alone. The coordinator then trains no step with these shards.
    const whole = await build({ ...run, shardCount: 1 }).catch(() => Promise.reject(error));
    return { ...whole, split: { ...split, isDisproved: true } };
  }
  const split = await judge().catch((error: unknown) => {
    compute.dispose();
    throw error;
  });
  // In a pool, the coordinator asks for another variant.
  if (split.sums === undefined || run.variant !== undefined) return { ...compute, split };
  compute.dispose();
  return { ...(await build({ ...run, sums: split.sums })), split };
}

/**
 * Returns the function that proves in a process of its own, for a worker whose backend is not `jit`.
 * Backends have different kernels, and the number of shards must not depend on the worker.
 */
export function createOutsideJudge(recipeFile: string | undefined): (run: Run) => Promise<Split> {
  let child: TeamProcess | undefined;
  let timer: Timer | undefined;
  const end = (): void => {
    timer?.cancel();
    child?.kill();
    child = undefined;
  };
  const endAfter = (delayMs: number): void => {
    timer?.cancel();
    timer = systemClock.after(delayMs, end);
  };
  async function prove(run: Run): Promise<Split> {
    endAfter(proofTimeoutMs);
    child ??= startTeamProcess(await findLauncher());
    try {
      const split = await child.ask({ ask: 'prove', run, recipeFile });
      endAfter(run.variant === undefined ? 0 : idleMs);
      return split;
    } catch (error) {
      end();
      if (!(error instanceof ProcessEnded)) throw error;
      throw new LockstepError(
        'compute-failed',
        `The process that checks whether batches may be split has ended (${error.message}). Give the worker more memory.`,
      );
    }
  }
  // One at a time: a worker that leaves its GPU asks again before the first answer, which ends the process.
  let last: Promise<unknown> = Promise.resolve();
  return (run) => {
    const verdict = last.then(() => prove(run));
    last = verdict.catch(() => {});
    return verdict;
  };
}
