/**
 * One run from its options to its end. What can be refused is refused before workers can connect.
 */
import { backgroundClock, fromReason } from '@lockstep/shared';
import { checkSecret } from '../planning/start/check-resume.ts';
import { openRun } from '../planning/start/open-run.ts';
import type { RunRequest } from '../planning/request.ts';
import { renewKey, resumePrivacy } from '../planning/start/resume-privacy.ts';
import { watchCheckpointRequests } from '../storage/run/checkpoint-request.ts';
import type { Summary } from '../storage/run/summary.ts';
import { listCallbacks } from './callbacks/index.ts';
import { stopIfRenamed } from './callbacks/renamed.ts';
import { withCleanups } from '../machine/cleanups.ts';
import { conclude, finishRun } from './conclude.ts';
import { createHost, readAccess } from './host.ts';
import {
  leaveGpus,
  placeTraining,
  type PlannedTraining,
  planTraining,
  replanTraining,
  reshardTraining,
} from '../planning/plan-training.ts';
import { listPortChoices } from './ports.ts';
import type { TrainingProgram } from './program.ts';
import { openSession, type Session } from './session.ts';
import { createTrainJob, lacksLastPreview } from './train-job.ts';

/** The content of summary.json, and the run directory that it is in. */
export interface TrainingResult extends Summary {
  readonly directory: string;
}

/** Trains a run to its end. Resolves with undefined if it is stopped before that. */
export function runTraining(
  request: RunRequest,
  program: TrainingProgram,
): Promise<TrainingResult | undefined> {
  const { log } = program;
  return withCleanups(async (cleanups) => {
    let planned = await planTraining(request, program, cleanups);
    if (planned === undefined) return undefined;
    let access = await readAccess(planned.options, log);
    const run = await openRun(planned, log, cleanups);
    const { checkpoint, directory, mirror } = run;
    program.logFile.openAt(directory.logPath);
    await planned.context.secret?.save(directory.path);
    planned = await resumePrivacy(planned, run, log);
    await run.replan(planned);
    const finish = async (summary: Summary | undefined): Promise<TrainingResult | undefined> => {
      await mirror?.finish(summary !== undefined);
      return summary && { ...summary, directory: directory.path };
    };
    const step = checkpoint?.cursor.step ?? 0;
    // The loop repeats only if a worker has another kind of device than was guessed, if local workers
    // fail on their GPUs, if the model allows other shards, or if a private run needs a new key.
    for (;;) {
      const callbacks = await listCallbacks(planned.options, program, { planned, run, mirror });
      if (callbacks.some((each) => each.hasEnded?.(step))) planned = endingAt(planned, step);
      const isEvaluated = (planned.heldOut?.counts.length ?? 0) <= directory.evaluated.length;
      if (
        step === planned.plan.totalSteps &&
        isEvaluated &&
        !(await lacksLastPreview(planned, run, log))
      )
        return finish(await finishRun({ planned, run, callbacks, log }));

      checkSecret(planned, planned.options, step);
      const placement = await placeTraining(planned, run, log, cleanups);
      for (const each of callbacks) each.onPlan?.(placement);

      const job = createTrainJob(planned, run, placement, program);
      const host = createHost(placement, access, program, listPortChoices(planned));
      const session: Session = await openSession(job, host, [
        ...callbacks,
        ...(program.callbacks ?? []),
        stopIfRenamed(run.rescue, () => session),
      ]);
      cleanups.defer(session.close);
      void program.stop.then(session.runtime.stop);
      const stopWatching = watchCheckpointRequests(directory.path, backgroundClock, () => {
        run.store.keepNext();
        session.runtime.emit({ type: 'checkpoint-requested' });
      });
      const ending = await Promise.race([
        session.ended,
        run.lost.then((error) => Promise.reject(error)),
      ]).finally(stopWatching);
      const { replanFor, leavesGpus, renewKeyFor, reshardFor } = ending;
      if ((replanFor ?? leavesGpus ?? renewKeyFor ?? reshardFor) === undefined) {
        const summary = await conclude(
          { planned, run, callbacks, placement, log },
          session,
          ending,
        );
        await session.close(ending.outcome);
        return finish(summary);
      }

      await session.close('replanned');
      await placement.release?.();
      log[leavesGpus ? 'warn' : 'info'](fromReason(ending));
      // Workers and people know the addresses by now, so the next session has the same.
      const { endpoint: bind, metricsPort } = session.recording!.addresses;
      planned = { ...planned, options: { ...planned.options, bind, metricsPort } };
      await program.earlyHealth?.openAt(planned.options);
      if (replanFor !== undefined) planned = await replanTraining(planned, replanFor, cleanups);
      if (leavesGpus) planned = await leaveGpus(planned, placement, cleanups);
      if (renewKeyFor !== undefined) planned = renewKey(planned, run, renewKeyFor, log);
      if (reshardFor !== undefined) planned = await reshardTraining(planned, reshardFor, cleanups);
      await run.replan(planned);
      access = await readAccess(planned.options, log);
    }
  });
}

function endingAt(planned: PlannedTraining, totalSteps: number): PlannedTraining {
  return { ...planned, plan: { ...planned.plan, totalSteps } };
}
