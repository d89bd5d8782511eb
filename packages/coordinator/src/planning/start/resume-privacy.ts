/**
 * Keeps the guarantee of a private run that is resumed. A step that is computed again costs no
 * privacy only if it gives the same bits. With other data or another fingerprint it does not: the run
 * then takes a new key, and counts as spent the steps that it had computed after its checkpoint.
 */
import { LockstepError, type Logger, sha256 } from '@lockstep/shared';
import { stepOf } from '../../storage/checkpoint/name.ts';
import { readLastLoss } from '../../storage/run/line-files.ts';
import { privateRounds } from '../../training/privacy/spent.ts';
import type { OpenRun } from './open-run.ts';
import type { PlannedTraining } from '../plan-training.ts';

type ResumedRun = Pick<OpenRun, 'checkpoint' | 'directory' | 'resumed' | 'record'>;

/** Returns the plan with which a run goes on. Call it before the run's files are rewound. */
export async function resumePrivacy(
  planned: PlannedTraining,
  run: ResumedRun,
  log: Logger,
): Promise<PlannedTraining> {
  const { key, context, dataset, plan } = planned;
  const { stored } = context;
  if (key?.facts === undefined || stored === undefined) return planned;
  const { sinceRound = 0, reachedStep = 0 } = key.facts;
  const facts = { ...key.facts, reachedStep: Math.max(reachedStep, await findReached(run)) };
  const noted = {
    ...planned,
    key: { ...key, facts },
    plan: { ...plan, keyFingerprint: stored.fingerprint ?? run.checkpoint?.fingerprint },
  };
  const isBeforeKey = (run.checkpoint?.cursor.round ?? 0) < sinceRound;
  // A corrected reader may give other samples under the same SHA-256.
  const isReread = plan.dataDecisions.changes?.length !== stored.data?.changes?.length;
  return isBeforeKey || isReread || stored.datasetSha256 !== dataset.sha256
    ? renewKey(noted, run, dataset.sha256, log)
    : withinBudget(noted, run, log);
}

/** The last step that a run may have computed, by its files. */
async function findReached({ directory, resumed, record }: ResumedRun): Promise<number> {
  const { entries } = directory.history.events();
  const last = entries.findLast(
    ({ event }) => event === 'coordinator-started' || event === 'coordinator-ended',
  );
  // A coordinator that was killed had a step under way.
  const unrecorded = last?.event === 'coordinator-started' ? 1 : 0;
  return Math.max(
    ((await readLastLoss(directory.path))?.step ?? 0) + unrecorded,
    stepOf(resumed?.newest),
    ...record.rollbacks.map(({ from }) => stepOf(from.newest)),
  );
}

/**
 * Gives a resumed run a new key from its checkpoint on. `cause`: the hash or the fingerprint that is
 * new. Throws `resume-invalid` if the steps that are given up leave no budget for another.
 */
export function renewKey(
  planned: PlannedTraining,
  run: ResumedRun,
  cause: string,
  log: Logger,
): PlannedTraining {
  const { key, plan } = planned;
  const { step = 0, round = 0 } = run.checkpoint?.cursor ?? {};
  const { salt, lostRounds: lostBefore = 0, reachedStep = 0 } = key!.facts!;
  const reached = Math.max(step, Math.min(reachedStep, budgetedSteps(planned)));
  const lostRounds =
    lostBefore + privateRounds(plan.phases, reached) - privateRounds(plan.phases, step);
  const { facts, sampler } = key!.withSalt(sha256(JSON.stringify([salt, round, cause])));
  const renewed = withinBudget(
    {
      ...planned,
      key: { ...key!, sampler, facts: facts && { ...facts, sinceRound: round, lostRounds } },
      plan: { ...plan, lostRounds, keyFingerprint: undefined },
    },
    run,
    log,
  );
  if (renewed.plan.totalSteps === step && step < plan.totalSteps)
    throw new LockstepError(
      'resume-invalid',
      `The privacy budget is spent: the run had reached step ${reached}, and cannot compute the steps after ${step} again with the same bits. Sample from a checkpoint that it has, or export one.`,
    );
  if (reached > step)
    log.info(
      `The run had reached step ${reached}. It cannot compute the steps after ${step} again with the same bits, so epsilon counts them twice.`,
    );
  return renewed;
}

/** The length for which the noise was chosen, or a greater one that `planPrivacy` has allowed. */
const budgetedSteps = ({ plan, options }: PlannedTraining): number =>
  Math.max(plan.totalSteps, options.plannedSteps ?? 0);

/** Shortens a run by the rounds that it has lost, but not to less than its checkpoint. */
function withinBudget(
  planned: PlannedTraining,
  { checkpoint }: ResumedRun,
  log: Logger,
): PlannedTraining {
  const { plan } = planned;
  const { phases, lostRounds = 0 } = plan;
  const affordable = privateRounds(phases, budgetedSteps(planned)) - lostRounds;
  const begun = (checkpoint?.cursor.step ?? 0) + Math.min(1, checkpoint?.roundsIntoStep ?? 0);
  let { totalSteps } = plan;
  while (totalSteps > begun && privateRounds(phases, totalSteps) > affordable) totalSteps -= 1;
  if (totalSteps === plan.totalSteps) return planned;
  log.info(`To keep its privacy budget, the run ends after step ${totalSteps}.`);
  return { ...planned, plan: { ...plan, totalSteps } };
}
