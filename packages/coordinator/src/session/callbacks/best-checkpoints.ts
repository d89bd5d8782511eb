/** Keeps the best checkpoints of a run beyond those of `--keep`, and exports best-model/. */
import { join } from 'node:path';
import { canScoreQuality, LockstepError, type Logger, qualityName } from '@lockstep/shared';
import type { Options } from '../../options/option-table.ts';
import type { OpenRun } from '../../planning/open-run.ts';
import type { PreparedRun } from '../../planning/plan.ts';
import { stepName } from '../../storage/checkpoint/name.ts';
import { checkpointNames, readCheckpoint } from '../../storage/checkpoint/read.ts';
import { findBestCheckpoints } from '../../storage/run/best-checkpoints.ts';
import type { BestEvaluation } from '../../storage/run/best-evaluations.ts';
import { type Best, createBest } from '../../storage/run/best.ts';
import { type CollapseWatch, createCollapseWatch } from '../../storage/run/collapse.ts';
import { exportsOf, hashesOf, trainedNetworks } from '../../storage/run/results.ts';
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
  directory: RunDirectory,
  log: Logger,
): Callback {
  return {
    keptSteps(names) {
      judges.watch.condense(names);
      judges.best?.condense(names);
      return findBestCheckpoints(judges, names).map(({ step }) => step);
    },
    async summarize() {
      const model = await readBestModel(judges, directory, log);
      if (model === undefined) return {};
      const exports = exportsOf({ modelPath: directory.bestModelPath }, model.networks);
      return { summary: { best: model.summary }, exports };
    },
  };
}

/** Creates the judges of a run, and shows them the steps that it has trained already. */
export function openJudges({ planned, run }: Watched, log: Logger): RunJudges {
  const { qualityImages, totalSteps } = planned.plan;
  const scores = qualityImages > 0 ? 'on' : canScoreQuality(planned.recipe) ? 'off' : 'never';
  return {
    best: openBest(planned.options, planned, run, log),
    watch: createCollapseWatch({ scores, totalSteps }, run.directory.history.past()),
  };
}

function openBest(
  { keepBest: metric, patience }: Options,
  { recipe, plan: { totalSteps, qualityImages } }: PreparedRun,
  { directory, goneBack }: OpenRun,
  log: Logger,
): Best | undefined {
  if (metric === undefined) return undefined;
  const record = (found: BestEvaluation): void =>
    directory.appendEvent({ event: 'best-evaluation', ...found });
  const options = {
    metric,
    patience,
    totalSteps,
    lastEvaluation:
      qualityImages > 0 ? qualityName : (recipe.evaluations?.at(-1)?.name ?? qualityName),
    better: record,
    log,
  };
  const best = createBest(options, directory.history.past().evaluations);
  // --step may remove the best evaluation: the event of the one that is the best then is written
  // again.
  void goneBack?.then(() => best.found() && record(best.found()!));
  return best;
}

/** Reads the model for best-model/: of the best checkpoint by `--keep-best` that can be read. */
async function readBestModel(
  { best, watch }: RunJudges,
  { checkpointsPath }: RunDirectory,
  log: Logger,
) {
  const wanted = best?.found();
  if (wanted === undefined) return undefined;
  const names = new Set(await checkpointNames(checkpointsPath));
  if (!names.has(stepName(wanted.step)))
    log.warn(`The best model, of step ${wanted.step}, cannot be exported: it has no checkpoint.`);
  for (;;) {
    const found = findBestCheckpoints({ best, watch }, [...names]).find(
      ({ chosenBy }) => chosenBy === 'keep-best',
    )?.evaluation;
    if (found === undefined) return undefined;
    const name = stepName(found.step);
    try {
      const networks = trainedNetworks(await readCheckpoint(join(checkpointsPath, name)));
      return { networks, summary: { ...found, ...(await hashesOf(networks)) } };
    } catch (error) {
      if (!(error instanceof LockstepError) || error.code !== 'resume-invalid') throw error;
      log.warn(`The best model, of step ${found.step}, cannot be exported: ${error.message}`);
      names.delete(name);
    }
  }
}
