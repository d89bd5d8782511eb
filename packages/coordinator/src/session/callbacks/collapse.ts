/** Tells of a run that has collapsed: once when it happens, and at its end with a way back. */
import { findOutputKind } from '@lockstep/outputs';
import { commandFor, type Logger, shellWord } from '@lockstep/shared';
import type { Advice } from '../../options/advice.ts';
import { sinkOf } from '../../reporting/fact.ts';
import type { Metrics } from '../../reporting/metrics/metrics.ts';
import { weightsPath } from '../../setup/advice/new-run.ts';
import { checkpointNames } from '../../storage/checkpoint/read.ts';
import { findBestCheckpoints } from '../../storage/run/best-checkpoints.ts';
import { findBestEvaluations } from '../../storage/run/best-evaluations.ts';
import { collapseSigns, findLastingCollapse, lowestFid } from '../../storage/run/collapse.ts';
import { totalLoss } from '../../storage/run/line-files.ts';
import type { RunJudges } from './best-checkpoints.ts';
import type { Callback, Watched } from './callback.ts';
import { adviseTrainingAgain } from './train-again.ts';

export function watchCollapse(judges: RunJudges, training: Watched, log: Logger): Callback {
  const { best, watch } = judges;
  const { directory } = training.run;
  let metrics: Metrics;
  let hasWarned = watch.first() !== undefined;
  const report = (): void => {
    for (const sign of collapseSigns)
      metrics.instruments.runCollapsed.set({ sign }, watch.present(sign) === undefined ? 0 : 1);
    const first = watch.first();
    if (hasWarned || first === undefined) return;
    hasWarned = true;
    const reason = `The training has collapsed by step ${first.step}: ${first.facts}. It goes on, and may recover. If not, train with a lower --learning-rate.`;
    log.warn(reason);
    directory.appendEvent({ event: 'collapsed', step: first.step, reason });
  };
  return {
    onStart(started) {
      metrics = started.metrics;
      report();
      return sinkOf({
        'report-step'({ line }) {
          watch.takeLoss(line.step, totalLoss(line.loss), Object.keys(line.loss));
          report();
        },
      });
    },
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
    plan: { run, resolvedFlags },
  } = training.planned.prepared;
  const { path, checkpointsPath } = training.run.directory;
  const collapse = findLastingCollapse(judges.watch);
  if (collapse === undefined || run.privacy !== undefined) return;
  const verdict = `The last model has collapsed: ${collapse.facts}.`;
  // The flag sets the rate of all networks, and is to raise none.
  const rates = Object.values(recipe.optimizers).map(({ learningRate }) => learningRate);
  const ownRate = Math.min(...rates.filter((each) => each > 0));
  // Half of a rate that is far too high would collapse again.
  const lower = Math.min(ownRate, (resolvedFlags.learningRate ?? ownRate) / 2);
  const learningRate = Number(lower.toPrecision(3));
  const warn = async (facts: string, lead: string, start: Advice['add'] = {}): Promise<void> => {
    const finding = { topic: 'collapse', problem: `${verdict} ${facts}` } as const;
    log.warn(await adviseTrainingAgain(training, finding, lead, { ...start, learningRate }));
  };
  const [best] = findBestCheckpoints(judges, await checkpointNames(checkpointsPath));
  if (best?.isSound !== true)
    return warn('No checkpoint is from before.', 'Train again at a lower rate');
  const use = findOutputKind(recipe) === undefined ? 'export --to DIR' : 'sample';
  return warn(
    `The checkpoint of step ${best.step} was kept, for commands such as '${commandFor('coordinator')} ${use} --run-dir ${shellWord(path)} --step ${best.step}'.`,
    'Train on from there at a lower rate',
    { initFrom: weightsPath(path, best.step), initOptimizer: true },
  );
}
