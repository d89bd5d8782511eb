/** Opens a `WorkerPool`: a session that lasts as long as a program needs its workers. */
import { fromReason, LockstepError, persistently } from '@lockstep/shared';
import { WorkerPool } from '../../training/worker-pool.ts';
import { listCallbacks } from '../callbacks/index.ts';
import { withCleanups } from '../../machine/cleanups.ts';
import { createHost, readAccess } from '../host.ts';
import { placeWorkers } from '../../planning/placement/place-workers.ts';
import type { Program } from '../program.ts';
import { openSession } from '../session.ts';
import { createPoolJob, type PoolSetup } from './pool-job.ts';

/** The error of a pool whose workers had GPUs that nobody has named: one on CPUs may succeed. */
export class GpusFailed extends LockstepError {}

/** Returns at once. If the pool cannot start, its first call rejects. */
export function openWorkerPool(setup: PoolSetup, program: Program): WorkerPool {
  const { options, first, recipeFile, checkpoint, keepsJitOnCpus, watched, callbacks = [] } = setup;
  const { log } = program;
  const workload = {
    recipeFile,
    run: first.run,
    // Only the pools that train are watched.
    prefersReplica: watched !== undefined,
    weights: checkpoint?.networks.map(({ weights }) => weights) ?? [],
    past: { checkpoint: undefined, config: checkpoint?.backend, keepsJitOnCpus },
  };
  return new WorkerPool(first, (driver, signal) =>
    withCleanups(async (cleanups) => {
      const placement = await placeWorkers(options, workload, log, cleanups);
      const job = createPoolJob(setup, placement, driver, log);
      const host = createHost(placement, await readAccess(options, log), program);
      const builtIn = watched === undefined ? [] : await listCallbacks(options, program);
      const session = await openSession(job, host, [...builtIn, ...callbacks]);
      cleanups.defer(session.close);
      const stop = (): void =>
        session.runtime.stop({ reason: 'the program needs its workers no longer' });
      if (signal.aborted) stop();
      signal.addEventListener('abort', stop);
      const ending = await session.ended;
      if (session.recording !== undefined) {
        session.recording.recordEnd(ending);
        await persistently(session.recording.directory.flush, log.warn);
        if (ending.outcome === 'stopped')
          log.info(`Stopped after step ${session.runtime.state.cursor.step}: ${ending.reason}.`);
      }
      if (ending.bug !== undefined) throw ending.bug;
      const Failure = placement.mayLeaveGpus === true ? GpusFailed : LockstepError;
      if (ending.outcome === 'failed')
        throw new Failure(ending.code ?? 'compute-failed', fromReason(ending));
      await session.close(ending.outcome);
    }),
  );
}
