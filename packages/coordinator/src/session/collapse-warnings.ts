/** Tells of a run that has collapsed: once when it happens, and at its end with a way back. */
import { commandFor, type Logger, shellWord } from '@lockstep/shared';
import { type RunSink, sinkOf } from '../reporting/fact.ts';
import type { Metrics } from '../reporting/metrics/metrics.ts';
import { newestStepUpTo } from '../storage/checkpoint/name.ts';
import { checkpointNames } from '../storage/checkpoint/read.ts';
import { collapseSigns, type CollapseWatch, createCollapseWatch } from '../storage/run/collapse.ts';
import { readEvaluations, readLosses, totalLoss } from '../storage/run/line-files.ts';
import type { RunDirectory } from '../storage/run/run-directory.ts';
import type { EvaluationJudge } from '../training/observers.ts';

/** Creates the watch of a run, and shows it the first `steps` steps, which are done already. */
export async function openCollapseWatch(
  path: string,
  steps: number,
  hasQuality: boolean,
): Promise<CollapseWatch> {
  const watch = createCollapseWatch(hasQuality);
  if (steps === 0) return watch;
  for await (const { step, value } of readLosses(path))
    if (step <= steps) watch.takeLoss(step, value);
  for (const line of await readEvaluations(path))
    if (line.step <= steps) watch.takeEvaluation(line);
  return watch;
}

interface Reporters {
  readonly directory: Pick<RunDirectory, 'appendEvent'>;
  readonly metrics: Pick<Metrics, 'instruments'>;
  readonly log: Pick<Logger, 'warn'>;
}

/**
 * Shows the watch the losses (as a sink) and the evaluations (as a judge) of a running training.
 */
export function followCollapse(
  watch: CollapseWatch,
  { directory, metrics, log }: Reporters,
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
      return isBest ? { isBest } : {};
    },
  };
}

/**
 * The last words of a run that has not recovered from a collapse. `generates`: whether `sample`
 * takes its model.
 */
export async function collapseAdvice(
  watch: CollapseWatch | undefined,
  { path, checkpointsPath }: Pick<RunDirectory, 'path' | 'checkpointsPath'>,
  generates: boolean,
): Promise<string | undefined> {
  const collapse = watch?.present('quality') ?? watch?.present('loss');
  if (collapse === undefined) return undefined;
  const verdict = `The last model has collapsed: ${collapse.facts}.`;
  const step = newestStepUpTo(await checkpointNames(checkpointsPath), watch!.soundStep() ?? 0);
  if (step === undefined)
    return `${verdict} No checkpoint is from before: train again with a lower --learning-rate.`;
  const command = `${commandFor('coordinator')} ${generates ? 'sample' : 'export --to DIR'} --run-dir ${shellWord(path)} --step ${step}`;
  return `${verdict} The checkpoint of step ${step} was kept, which commands take with --step: ${command}`;
}
