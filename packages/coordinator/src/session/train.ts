/**
 * One run from its options to its end. What can be refused is refused before workers can connect.
 */
import { backgroundClock, fromReason } from '@lockstep/shared';
import { needsNextPlan, planNext } from '../planning/plan-next.ts';
import { checkSecret } from '../planning/start/check-resume.ts';
import { openRun, type OpenRun } from '../planning/start/open-run.ts';
import type { RunRequest } from '../planning/request.ts';
import { resumePrivacy } from '../planning/start/resume-privacy.ts';
import { watchCheckpointRequests } from '../storage/run/checkpoint-request.ts';
import type { Summary } from '../storage/run/summary.ts';
import { listCallbacks } from './callbacks/index.ts';
import { stopIfRenamed } from './callbacks/renamed.ts';
import { type Cleanups, withCleanups } from '../machine/cleanups.ts';
import { conclude, finishRun } from './conclude.ts';
import { createHost, readAccess } from './host.ts';
import { placeTraining, type PlannedTraining, planTraining } from '../planning/plan-training.ts';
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
    const asked = await planTraining(request, program, cleanups);
    if (asked === undefined) return undefined;
    const access = await readAccess(asked.options, log);
    const run = await openRun(asked, log, cleanups);
    const { directory, mirror } = run;
    program.logFile.openAt(directory.logPath);
    await asked.context.secret?.save(directory.path);
    const first = await resumePrivacy(asked, run, log);
    const summary = await trainByPlan(first, access, { run, program, cleanups });
    await mirror?.finish(summary !== undefined);
    return summary && { ...summary, directory: directory.path };
  });
}

/** What all plans of one start have in common. */
interface Training {
  readonly run: OpenRun;
  readonly program: TrainingProgram;
  readonly cleanups: Cleanups;
}

/** Trains in one session. If that finds the plan unfit before its first round, the next plan follows. */
async function trainByPlan(
  given: PlannedTraining,
  access: Awaited<ReturnType<typeof readAccess>>,
  training: Training,
): Promise<Summary | undefined> {
  const { run, program, cleanups } = training;
  const { checkpoint, directory, mirror } = run;
  const { log } = program;
  await run.replan(given);
  const step = checkpoint?.cursor.step ?? 0;
  const callbacks = await listCallbacks(given.options, program, { planned: given, run, mirror });
  const planned = callbacks.some((each) => each.hasEnded?.(step)) ? endingAt(given, step) : given;
  const isEvaluated = (planned.heldOut?.counts.length ?? 0) <= directory.evaluated.length;
  if (
    step === planned.plan.totalSteps &&
    isEvaluated &&
    !(await lacksLastPreview(planned, run, log))
  )
    return finishRun({ planned, run, callbacks, log });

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
  if (!needsNextPlan(ending)) {
    const summary = await conclude({ planned, run, callbacks, placement, log }, session, ending);
    await session.close(ending.outcome);
    return summary;
  }

  await session.close('replanned');
  await placement.release?.();
  log[ending.leavesGpus ? 'warn' : 'info'](fromReason(ending));
  // Workers and people know the addresses by now, so the next session has the same.
  const { endpoint: bind, metricsPort } = session.recording!.addresses;
  const options = { ...planned.options, bind, metricsPort };
  await program.earlyHealth?.openAt(options);
  const next = await planNext({ ...planned, options }, ending, { run, placement, log, cleanups });
  return trainByPlan(next, await readAccess(next.options, log), training);
}

function endingAt(planned: PlannedTraining, totalSteps: number): PlannedTraining {
  return { ...planned, plan: { ...planned.plan, totalSteps } };
}
