/** Tells of a run that has collapsed: when it happens, and at its end with a way back. */
import { findOutputKind } from '@lockstep/outputs';
import { commandFor, type Logger, shellWord } from '@lockstep/shared';
import type { Advice } from '../../options/advice.ts';
import { valueAfter } from '../../options/changes.ts';
import { shortPath } from '../../options/short-path.ts';
import { handleEvents } from '../../reporting/run-events.ts';
import type { Metrics } from '../../reporting/metrics/metrics.ts';
import { weightsPath } from '../../planning/advice/new-run.ts';
import { stepName } from '../../storage/checkpoint/name.ts';
import { checkpointNames } from '../../storage/checkpoint/read.ts';
import { findBestCheckpoints } from '../../storage/run/best-checkpoints.ts';
import { findBestEvaluations } from '../../storage/run/best-evaluations.ts';
import { collapseSigns, findLastingCollapse, lowestFid } from '../../storage/run/collapse.ts';
import { totalLoss } from '../../storage/run/line-files.ts';
import { resumeCommand } from '../../planning/place-workers.ts';
import type { RunJudges } from './best-checkpoints.ts';
import type { Callback } from '../../reporting/callback.ts';
import type { Watched } from './watched.ts';
import { adviseTrainingAgain } from './train-again.ts';

/** After a warning, a run that recovers and collapses again is not warned of for so many steps. */
const quietSteps = 1000;

export async function watchCollapse(
  judges: RunJudges,
  training: Watched,
  log: Logger,
): Promise<Callback> {
  const { best, watch } = judges;
  const { directory } = training.run;
  let checkpoints: readonly string[] = await checkpointNames(directory.checkpointsPath);
  let metrics: Metrics;
  let resume: string;
  let wasCollapsed = findLastingCollapse(watch) !== undefined;
  let warnedStep = watch.first()?.step ?? -Infinity;
  const report = (): void => {
    for (const sign of collapseSigns)
      metrics.instruments.runCollapsed.set({ sign }, watch.present(sign) === undefined ? 0 : 1);
    const collapse = findLastingCollapse(watch);
    const isNew = collapse !== undefined && !wasCollapsed;
    wasCollapsed = collapse !== undefined;
    if (!isNew || collapse.step < warnedStep + quietSteps) return;
    warnedStep = collapse.step;
    const reason = `The training has collapsed by step ${collapse.step}: ${collapse.facts}. Training continues, and may recover. If not, ${adviseGoingBack(judges, training, checkpoints, resume)}`;
    log.warn(reason);
    directory.appendEvent({ event: 'collapsed', step: collapse.step, reason });
  };
  return {
    onPlan: (placement) => void (resume = resumeCommand(directory.path, placement)),
    onStart(started) {
      metrics = started.metrics;
      report();
    },
    onEvent: handleEvents({
      // On a slow disk, the best checkpoint may not be there yet when the warning names it.
      'write-checkpoint'({ checkpoint: { cursor, isLast } }) {
        if (!isLast) checkpoints = [...checkpoints, stepName(cursor.step)];
      },
      'report-step'({ line }) {
        watch.takeLoss(line.step, totalLoss(line.loss), Object.keys(line.loss));
        report();
      },
    }),
    onEvaluation(line) {
      const isBest = watch.takeEvaluation(line);
      report();
      // With --keep-best, its metric decides which step the live page names.
      if (isBest && best === undefined)
        directory.appendEvent({
          event: 'best-evaluation',
          ...findBestEvaluations(lowestFid, [line])[0],
        });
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
  const [best] = findBestCheckpoints(judges, names);
  // A private run cannot change its rate.
  if (best?.isSound !== true || training.planned.plan.run.privacy !== undefined)
    return 'train with a lower --learning-rate.';
  return `stop it, and go back at a lower rate: ${resume} --step ${best.step} --learning-rate ${findLowerRate(training)}`;
}

function findLowerRate({ planned, run }: Watched): number {
  // The flag sets the rate of all networks, and is to raise none.
  const rates = Object.values(planned.recipe.optimizers).map(({ learningRate }) => learningRate);
  const ownRate = Math.min(...rates.filter((each) => each > 0));
  const present =
    valueAfter(run.steering.changes, 'learningRate', Infinity) ??
    planned.plan.resolvedFlags.learningRate ??
    ownRate;
  // Half of a rate that is far too high would collapse again.
  return Number(Math.min(ownRate, present / 2).toPrecision(3));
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
  const {
    recipe,
    plan: { run },
  } = training.planned;
  const { path, checkpointsPath } = training.run.directory;
  const collapse = findLastingCollapse(judges.watch);
  if (collapse === undefined || run.privacy !== undefined) return;
  const verdict = `The last model has collapsed: ${collapse.facts}.`;
  const learningRate = findLowerRate(training);
  const warn = async (facts: string, lead: string, start: Advice['add'] = {}): Promise<void> => {
    const finding = { topic: 'collapse', problem: `${verdict} ${facts}` } as const;
    log.warn(await adviseTrainingAgain(training, finding, lead, { ...start, learningRate }));
  };
  const [best] = findBestCheckpoints(judges, await checkpointNames(checkpointsPath));
  if (best?.isSound !== true)
    return warn('No checkpoint is from before the collapse.', 'Train again at a lower rate');
  const use = findOutputKind(recipe) === undefined ? 'export --to DIR' : 'sample';
  return warn(
    `The checkpoint of step ${best.step} was kept, for commands such as '${commandFor('coordinator')} ${use} --run-dir ${shellWord(shortPath(path))} --step ${best.step}'.`,
    'Train on from there at a lower rate',
    { initFrom: weightsPath(path, best.step), initOptimizer: true },
  );
}
