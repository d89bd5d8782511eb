/** Tells of a run that has collapsed: when it happens, and at its end with a way back. */
import type { Logger } from '@lockstep/shared';
import { type Advice, formatFlags } from '../../options/advice.ts';
import { valuesAfter } from '../../options/changes.ts';
import { handleEvents } from '../../reporting/run-events.ts';
import { weightsPath } from '../../planning/advice/new-run.ts';
import { stepName } from '../../storage/checkpoint/name.ts';
import { checkpointNames } from '../../storage/checkpoint/read.ts';
import { findChosenCheckpoint, findSoundCheckpoint } from '../../storage/run/best-checkpoints.ts';
import { collapseSigns, findLastingCollapse } from '../../storage/run/collapse.ts';
import { totalLoss } from '../../storage/run/line-files.ts';
import { resumeCommand } from '../../planning/placement/place-workers.ts';
import type { RunJudges } from './best-checkpoints.ts';
import type { Callback, StartedRun } from '../../reporting/callback.ts';
import type { Watched } from './watched.ts';
import { adviseTrainingAgain } from './train-again.ts';

/** After a warning, a run that recovers and collapses again is not warned of for so many steps. */
const quietSteps = 1000;

export async function watchCollapse(
  judges: RunJudges,
  training: Watched,
  log: Logger,
): Promise<Callback> {
  const { watch } = judges;
  const { directory } = training.run;
  let checkpoints: readonly string[] = await checkpointNames(directory.checkpointsPath);
  let started: StartedRun;
  let resume: string;
  let wasCollapsed = findLastingCollapse(watch) !== undefined;
  let warnedStep = watch.first()?.step ?? -Infinity;
  const report = (): void => {
    for (const sign of collapseSigns)
      started.metrics.instruments.runCollapsed.set(
        { sign },
        watch.present(sign) === undefined ? 0 : 1,
      );
    const collapse = findLastingCollapse(watch);
    const isNew = collapse !== undefined && !wasCollapsed;
    wasCollapsed = collapse !== undefined;
    if (!isNew || collapse.step < warnedStep + quietSteps) return;
    warnedStep = collapse.step;
    const reason = `The training has collapsed by step ${collapse.step}: ${collapse.facts}. Training continues, and may recover. If not, ${adviseGoingBack(judges, training, checkpoints, resume)}`;
    log.warn(reason);
    started.record({ event: 'collapsed', step: collapse.step, reason });
  };
  return {
    onPlan: (placement) => void (resume = resumeCommand(directory.path, placement)),
    onStart(run) {
      started = run;
      report();
    },
    onEvent: handleEvents({
      // On a slow disk, the best checkpoint may not be there yet when the warning names it.
      'write-checkpoint'({ checkpoint: { cursor, isLast } }) {
        if (!isLast) checkpoints = [...checkpoints, stepName(cursor.step)];
      },
      'report-step'({ line }) {
        watch.takeLoss(line.step, totalLoss(line.loss), Object.keys(line.loss));
        watch.takeMetrics(line.metrics);
        report();
      },
    }),
    onEvaluation(line) {
      const isBest = watch.takeEvaluation(line);
      report();
      return isBest ? { isBest } : {};
    },
    keptSteps(names) {
      checkpoints = names;
      return [];
    },
    async summarize() {
      const quality = watch.scores();
      const collapse = watch.first();
      return {
        summary: {
          ...(quality && { quality }),
          ...(collapse && { collapsedAtStep: collapse.step }),
        },
      };
    },
    onEnd: () => adviseAfterCollapse(judges, training, log),
  };
}

/** The end of a sentence, with the command that goes back to the last sound checkpoint. */
function adviseGoingBack(
  judges: RunJudges,
  training: Watched,
  names: readonly string[],
  resume: string,
): string {
  const best = findSoundCheckpoint(judges, names);
  // A private run cannot change its rate.
  if (best === undefined || training.planned.plan.run.privacy !== undefined)
    return 'train with a lower --learning-rate.';
  return `stop it, and go back at a lower rate: ${resume} --step ${best.step} ${formatFlags(findLowerRate(training))}`;
}

/** The option that halves the learning rates, and keeps their ratio between the networks. */
function findLowerRate({ planned, run }: Watched): Advice['add'] {
  const { learningRate = planned.plan.resolvedFlags.learningRate, learningRateFactor = 1 } =
    valuesAfter(run.steering.changes, Infinity);
  // Half of a rate that is far too high would collapse again, so the recipe's rates are the limit.
  const halve = (value: number, limit: number): number =>
    Number(Math.min(limit, value / 2).toPrecision(3));
  if (learningRate === undefined) return { learningRateFactor: halve(learningRateFactor, 1) };
  const ownRates = Object.values(planned.recipe.optimizers).map((each) => each.learningRate);
  return {
    learningRate: halve(
      learningRate * learningRateFactor,
      Math.min(...ownRates.filter((each) => each > 0)),
    ),
  };
}

/**
 * Ends the log of a run that has not recovered from a collapse with the command that trains on.
 * Epsilon would not cover the choice of a checkpoint, so a private run gets no advice.
 */
async function adviseAfterCollapse(
  judges: RunJudges,
  training: Watched,
  log: Logger,
): Promise<void> {
  const { run } = training.planned.plan;
  const { path, checkpointsPath } = training.run.directory;
  const collapse = findLastingCollapse(judges.watch);
  if (collapse === undefined || run.privacy !== undefined) return;
  const verdict = `The last model has collapsed: ${collapse.facts}.`;
  const lowerRate = findLowerRate(training);
  const warn = async (facts: string, lead: string, start: Advice['add'] = {}): Promise<void> => {
    const finding = { topic: 'collapse', problem: `${verdict} ${facts}` } as const;
    log.warn(await adviseTrainingAgain(training, finding, lead, { ...start, ...lowerRate }));
  };
  const names = await checkpointNames(checkpointsPath);
  const chosen = findChosenCheckpoint(judges, names);
  const best = chosen?.isSound === true ? chosen : findSoundCheckpoint(judges, names);
  if (best === undefined)
    return warn('No checkpoint is from before the collapse.', 'Train again at a lower rate');
  return warn(
    best === chosen
      ? `Commands take the checkpoint of step ${best.step} instead.`
      : `The checkpoint of step ${best.step} was kept, which commands take with --step ${best.step}.`,
    'Train on from there at a lower rate',
    { initFrom: weightsPath(path, best.step), initOptimizer: true },
  );
}
