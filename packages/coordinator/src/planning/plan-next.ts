/** The plan that follows a session which has ended before its first round, because the plan did not fit. */
import { type Logger, mostShards, silentLogger, type Split } from '@lockstep/shared';
import type { Cleanups } from '../machine/cleanups.ts';
import { withoutGpus } from '../machine/local-workers/choose-devices.ts';
import type { Ending } from '../training/runtime.ts';
import type { Placement } from './placement/place-workers.ts';
import { planRun } from './plan-run.ts';
import type { PlannedTraining } from './plan-training.ts';
import type { PlanContext } from './plan.ts';
import type { OpenRun } from './start/open-run.ts';
import { renewKey } from './start/resume-privacy.ts';

/** What a session has found out. It has at most one of these. */
type Finding = Pick<Ending, 'replanFor' | 'leavesGpus' | 'renewKeyFor' | 'reshardFor'>;

interface Surroundings {
  readonly run: OpenRun;
  /** The workers of the session that has ended. */
  readonly placement: Placement;
  readonly log: Logger;
  readonly cleanups: Cleanups;
}

export const needsNextPlan = (finding: Finding): boolean =>
  (finding.replanFor ?? finding.leavesGpus ?? finding.renewKeyFor ?? finding.reshardFor) !==
  undefined;

/** Returns the plan for the next session, given a finding that `needsNextPlan`. */
export async function planNext(
  planned: PlannedTraining,
  { replanFor: kind, renewKeyFor, reshardFor }: Finding,
  { run, placement, log, cleanups }: Surroundings,
): Promise<PlannedTraining> {
  if (renewKeyFor !== undefined) return renewKey(planned, run, renewKeyFor, log);
  if (reshardFor !== undefined) return reshardTraining(planned, reshardFor, cleanups);
  if (kind !== undefined) {
    // A worker has another kind of device than was guessed. After a CPU, a GPU may still come.
    const expected = { kind, isGuess: kind === 'cpu' };
    return planAgain({ ...planned, expected }, { devices: kind }, cleanups);
  }
  // The local workers have failed on their GPUs. Only a new run takes the defaults for CPUs.
  const local = withoutGpus(placement.options);
  const moved = { ...planned, expected: { kind: 'cpu', isGuess: false, local } as const };
  if (planned.origin.resumes !== undefined) return moved;
  return planAgain(moved, { devices: 'cpu', local }, cleanups);
}

/** Plans a run again, with no more shards than a worker has found its model to allow. */
export function reshardTraining(
  planned: PlannedTraining,
  split: Split,
  cleanups: Cleanups,
): Promise<PlannedTraining> {
  const { options, plan } = planned;
  // A resumed run has the former number among its options.
  const most = mostShards(split, { ...plan.run, isShuffled: true });
  const shards = options.shards === undefined || most === Infinity ? undefined : most;
  return planAgain({ ...planned, options: { ...options, shards } }, { split }, cleanups);
}

async function planAgain(
  planned: PlannedTraining,
  change: Partial<PlanContext>,
  cleanups: Cleanups,
): Promise<PlannedTraining> {
  // What there is to say of the data was said.
  const context = { ...planned.context, ...change, log: silentLogger };
  const prepared = await planRun(planned.options, context);
  cleanups.defer(prepared.close);
  return { ...planned, ...prepared, context };
}
