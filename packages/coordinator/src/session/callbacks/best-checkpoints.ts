/**
 * Keeps the best checkpoints of a run beyond those of `--keep`, chooses those to export, and stops
 * early with `--patience`.
 */
import { join } from 'node:path';
import { canScoreQuality, LockstepError, type Logger, qualityName } from '@lockstep/shared';
import { listEvaluations } from '../../planning/evaluations.ts';
import { handleEvents, type RecordEvent } from '../../reporting/run-events.ts';
import { stepName } from '../../storage/checkpoint/name.ts';
import { checkpointNames, readCheckpoint } from '../../storage/checkpoint/read.ts';
import {
  type BestCheckpoint,
  findBestCheckpoints,
  findChosenCheckpoint,
} from '../../storage/run/best-checkpoints.ts';
import { findBestEvaluations } from '../../storage/run/best-evaluations.ts';
import { type Best, createBest } from '../../storage/run/best.ts';
import { type CollapseWatch, createCollapseWatch } from '../../storage/run/collapse.ts';
import { hashesOf, type TrainedNetwork, trainedNetworks } from '../../storage/run/results.ts';
import type { RunDirectory } from '../../storage/run/run-directory.ts';
import type { Callback } from '../../reporting/callback.ts';
import type { Watched } from './watched.ts';

/** Which checkpoint is best depends on both: the metric of `--keep-best`, and any collapse. */
export interface RunJudges {
  readonly best: Best | undefined;
  readonly watch: CollapseWatch;
}

export function keepBestCheckpoints(
  judges: RunJudges,
  { planned, run: { directory } }: Watched,
  log: Logger,
): Callback {
  let record: RecordEvent;
  const last = directory.history
    .events()
    .entries.findLast(({ event }) => event === 'best-evaluation');
  let recordedStep = last?.['step'];
  /** Records the best step for the live page: a new one, or after a rollback an earlier one again. */
  const recordBest = (): void => {
    const found = (judges.best ?? judges.watch).found();
    if (found !== undefined && found.step !== recordedStep)
      record({ event: 'best-evaluation', ...found });
    recordedStep = found?.step;
  };
  return {
    hasEnded(step) {
      const { best } = judges;
      if (best === undefined || step >= best.totalSteps || !best.endedWith(step)) return false;
      log.info(
        `--patience ${best.patience} has ended this run before step ${best.totalSteps}: a higher --patience continues the training.`,
      );
      return true;
    },
    onStart: (started) => void ({ record } = started),
    onEvent: handleEvents({ announce: recordBest }),
    amendEvaluation: (line) => judges.best?.ofKeptModel(line) ?? line,
    onEvaluation(line) {
      const verdict = judges.best?.take(line) ?? {};
      recordBest();
      return verdict;
    },
    keptSteps(names) {
      judges.watch.condense(names);
      judges.best?.condense(names);
      return findBestCheckpoints(judges, names).map(({ step }) => step);
    },
    async summarize(steps) {
      // Epsilon would not cover the choice of a checkpoint.
      if (planned.options.epsilon !== undefined) return {};
      const readChoice = await openCheckpoints(judges, directory, log);
      const best = await readChoice((names) =>
        findBestCheckpoints(judges, names).find(({ chosenBy }) => chosenBy === 'keep-best'),
      );
      const model = await readChoice((names) => {
        const chosen = findChosenCheckpoint(judges, names);
        return chosen?.step === steps ? undefined : chosen;
      });
      return {
        summary: {
          ...(model && { model: { step: model.step, ...(await hashesOf(model.networks)) } }),
          ...(best && { best: { ...best.evaluation!, ...(await hashesOf(best.networks)) } }),
        },
        bestModel: best?.networks,
        model: model?.networks,
      };
    },
  };
}

/** Creates the judges of a run, and shows them the steps that it has trained already. */
export async function openJudges(
  { planned: { recipe, plan }, run }: Watched,
  log: Logger,
): Promise<RunJudges> {
  const { qualityImages, totalSteps, bestMetric: metric, patience } = plan;
  const {
    directory,
    checkpoint,
    resumed,
    record: { formerEnds },
  } = run;
  const past = directory.history.past();
  const saved = new Set([
    ...(await checkpointNames(directory.checkpointsPath)),
    resumed?.decision.start?.name,
  ]);
  // After a rollback, the best of the remaining steps may have been pruned long ago.
  const isLost = (step: number): boolean =>
    step <= (checkpoint?.cursor.step ?? -1) && !saved.has(stepName(step));
  const scores = qualityImages > 0 ? 'on' : canScoreQuality(recipe) ? 'off' : 'never';
  const lastEvaluation =
    qualityImages > 0 ? qualityName : (listEvaluations(recipe, plan).at(-1)?.name ?? qualityName);
  return {
    best:
      metric === undefined || plan.withholdsScores
        ? undefined
        : createBest(
            { metric, patience, totalSteps, lastEvaluation, formerEnds, isLost, log },
            past.evaluations,
          ),
    watch: createCollapseWatch({ scores, totalSteps, isLost }, past),
  };
}

type ChoiceReader = (
  choose: (names: readonly string[]) => BestCheckpoint | undefined,
) => Promise<(BestCheckpoint & { readonly networks: readonly TrainedNetwork[] }) | undefined>;

/** Returns the function that reads the checkpoint which `choose` takes among those that are whole. */
async function openCheckpoints(
  { best }: RunJudges,
  { checkpointsPath }: RunDirectory,
  log: Logger,
): Promise<ChoiceReader> {
  const names = new Set(await checkpointNames(checkpointsPath));
  const wanted = best && findBestEvaluations(best.metric, best.evaluations)[0];
  if (wanted !== undefined && !names.has(stepName(wanted.step)))
    log.warn(`The best model, of step ${wanted.step}, cannot be exported: it has no checkpoint.`);
  // model/ and best-model/ mostly have the same networks, which may be large.
  const read = new Map<string, readonly TrainedNetwork[]>();
  return async (choose) => {
    for (;;) {
      const found = choose([...names]);
      if (found === undefined) return undefined;
      const name = stepName(found.step);
      try {
        if (!read.has(name))
          read.set(name, trainedNetworks(await readCheckpoint(join(checkpointsPath, name))));
        return { ...found, networks: read.get(name)! };
      } catch (error) {
        if (!(error instanceof LockstepError) || error.code !== 'resume-invalid') throw error;
        log.warn(`The best model, of step ${found.step}, cannot be exported: ${error.message}`);
        names.delete(name);
      }
    }
  };
}
