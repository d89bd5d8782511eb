/** Tells of a run that has collapsed: once when it happens, and at its end with a way back. */
import { findOutputKind } from '@lockstep/outputs';
import { commandFor, type Logger, shellWord } from '@lockstep/shared';
import { continueCommand, repeatCommand } from '../options/new-run-commands.ts';
import { type RunSink, sinkOf } from '../reporting/fact.ts';
import type { Metrics } from '../reporting/metrics/metrics.ts';
import { checkpointNames } from '../storage/checkpoint/read.ts';
import { findBestCheckpoints, type Judges } from '../storage/run/best-checkpoints.ts';
import { findBestEvaluations } from '../storage/run/best-evaluations.ts';
import {
  collapseSigns,
  type CollapseWatch,
  findLastingCollapse,
  lowestFid,
} from '../storage/run/collapse.ts';
import { totalLoss } from '../storage/run/line-files.ts';
import type { FinishedRun } from '../storage/run/results.ts';
import type { RunDirectory } from '../storage/run/run-directory.ts';
import type { EvaluationJudge } from '../training/observers.ts';

interface Reporters extends Pick<Judges, 'best'> {
  readonly directory: Pick<RunDirectory, 'appendEvent'>;
  readonly metrics: Pick<Metrics, 'instruments'>;
  readonly log: Pick<Logger, 'warn'>;
}

/**
 * Shows the watch the losses (as a sink) and the evaluations (as a judge) of a running training.
 */
export function followCollapse(
  watch: CollapseWatch,
  { best, directory, metrics, log }: Reporters,
): RunSink & EvaluationJudge {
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
  report();
  return {
    ...sinkOf({
      'report-step'({ line }) {
        watch.takeLoss(line.step, totalLoss(line.loss));
        report();
      },
    }),
    take(line) {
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
  };
}

/**
 * Ends the log of a run that has not recovered from a collapse with the command that trains on.
 * Epsilon would not cover the choice of a checkpoint, so a private run gets no advice.
 */
export async function adviseAfterCollapse(finished: Omit<FinishedRun, 'networks'>): Promise<void> {
  const { recipe, run, resolvedFlags } = finished.prepared;
  const { path, checkpointsPath } = finished.directory;
  const collapse = findLastingCollapse(finished.watch);
  if (collapse === undefined || run.privacy !== undefined) return;
  const verdict = `The last model has collapsed: ${collapse.facts}.`;
  // The flag sets the rate of all networks, and is to raise none.
  const rates = Object.values(recipe.optimizers).map(({ learningRate }) => learningRate);
  const rate = resolvedFlags?.learningRate ?? Math.min(...rates.filter((each) => each > 0));
  const lower = `--learning-rate ${Number((rate / 2).toPrecision(3))}`;
  const [best] = findBestCheckpoints(finished, await checkpointNames(checkpointsPath));
  if (best?.isSound !== true)
    return finished.log.warn(
      `${verdict} No checkpoint is from before. Train again at a lower rate: ${repeatCommand(path, lower)}`,
    );
  const use = findOutputKind(recipe) === undefined ? 'export --to DIR' : 'sample';
  finished.log.warn(
    `${verdict} The checkpoint of step ${best.step} was kept, for commands such as '${commandFor('coordinator')} ${use} --run-dir ${shellWord(path)} --step ${best.step}'. Train on from there at a lower rate: ${continueCommand(path, best.step, lower)}`,
  );
}
