/** Says at the end of a run whether it has overfitted, and which step was best. */
import { join } from 'node:path';
import { exists, type Logger, orderOfMetric } from '@lockstep/shared';
import { stepName } from '../../storage/checkpoint/name.ts';
import { readLosses } from '../../storage/run/line-files.ts';
import type { EvaluationLine } from '../../training/arithmetic/evaluation.ts';
import { occasionalPhases } from '../../training/core/plan.ts';
import type { Callback } from '../../reporting/callback.ts';
import type { Watched } from './watched.ts';
import { adviseTrainingAgain } from './train-again.ts';

export interface Point {
  readonly step: number;
  readonly value: number;
}

/** How a held-out metric went. */
export interface Course {
  readonly metric: string;
  readonly best: Point;
  readonly last: Point;
  readonly hasDeclined: boolean;
  /** The value of `baseline_METRIC`, if the last value is not clearly better. */
  readonly unbeatenBaseline: number | undefined;
}

/**
 * A decline counts from this share of the best value on, and from this share of the first value on:
 * a loss that has fallen to nearly 0 doubles by chance.
 */
const leastDecline = { ofBest: 0.05, ofFirst: 0.02 };
/** The share of the way from a baseline to no error at all from which it counts as beaten. */
const leastGain = 0.1;

/** Judges the first evaluation of held-out data by its loss, or else by its first known metric. */
export function courseOf(evaluations: readonly EvaluationLine[]): Course | undefined {
  const first = evaluations.find(({ split }) => split === 'test');
  const names = Object.keys(first?.metrics ?? {});
  const metric = ['loss', ...names].find((name) => names.includes(name) && orderOfMetric(name));
  if (metric === undefined) return undefined;
  const sign = orderOfMetric(metric) === 'min' ? 1 : -1;
  const lines = evaluations.filter(({ evaluation }) => evaluation === first!.evaluation);
  const points = lines
    .filter(({ samples }) => samples === lines.at(-1)!.samples)
    .map(({ step, metrics }) => ({ step, value: metrics[metric]! }))
    .filter(({ value }) => Number.isFinite(value));
  const last = points.at(-1);
  if (last === undefined) return undefined;
  const best = points.reduce((own, each) => (sign * each.value < sign * own.value ? each : own));
  const least = Math.max(
    leastDecline.ofBest * Math.abs(best.value),
    leastDecline.ofFirst * Math.abs(points[0]!.value),
  );
  const baseline = first!.metrics[`baseline_${metric}`] ?? NaN;
  const perfect = sign === 1 ? 0 : 1;
  const isUnbeaten = (last.value - baseline) / (perfect - baseline) < leastGain;
  // A classifier that answers all samples rightly has converged, and its loss moves by chance.
  const isFlawless = lines.at(-1)!.metrics['accuracy'] === 1;
  return {
    metric,
    best,
    last,
    hasDeclined: !isFlawless && sign * (last.value - best.value) > least,
    unbeatenBaseline: isUnbeaten ? baseline : undefined,
  };
}

/** Reads the training loss of the steps from `first` to `last`. */
type LossReader = (first: number, last: number) => AsyncIterable<Point> | Iterable<Point>;

/** The mean training loss of the `steps` steps up to `end`. */
async function meanLoss(readRange: LossReader, end: number, steps: number): Promise<number> {
  let [sum, count] = [0, 0];
  for await (const { value } of readRange(end - steps + 1, end))
    [sum, count] = [sum + value, count + 1];
  return sum / count;
}

/** The most steps over which the training loss is averaged. */
const mostAveragedSteps = 50;

const rounded = (value: number): number => Number(value.toPrecision(4));

/** Says what went wrong, if something did. */
export async function verdictOn(
  { metric, best, last, hasDeclined, unbeatenBaseline }: Course,
  readRange: LossReader,
): Promise<string | undefined> {
  if (!hasDeclined && unbeatenBaseline === undefined) return undefined;
  // In its first steps, a model learns the baseline.
  const earlier = hasDeclined ? best.step : Math.ceil(last.step / 10);
  const steps = Math.min(mostAveragedSteps, Math.ceil(earlier / 2), last.step - earlier);
  const before = await meanLoss(readRange, earlier, steps);
  const after = await meanLoss(readRange, last.step, steps);
  const training = `the training loss went from ${rounded(before)} to ${rounded(after)}`;
  if (!hasDeclined)
    return after < before / 2
      ? `The model overfits: ${training}, but its held-out ${metric} of ${rounded(last.value)} is hardly better than the baseline's ${rounded(unbeatenBaseline!)}, if at all. It was best after step ${best.step}, with ${rounded(best.value)}.`
      : undefined;
  const facts = `its held-out ${metric} was best after step ${best.step}, with ${rounded(best.value)}, and ends at ${rounded(last.value)}`;
  if (Number.isNaN(before + after)) return `The model has become worse: ${facts}.`;
  return after < before
    ? `The model overfits: ${facts}, while ${training}.`
    : `The model has become worse: ${facts}, and ${training}. A lower --learning-rate may help.`;
}

export function warnOfOverfitting(training: Watched, log: Logger): Callback {
  const { planned, run } = training;
  const { path, checkpointsPath, history } = run.directory;
  // --keep-best has chosen the best model already, and epsilon would not cover the choice.
  const mayChoose = planned.options.keepBest === undefined && planned.options.epsilon === undefined;
  return {
    async onEnd(completed) {
      if (completed === undefined || completed.wasComplete || planned.plan.withholdsScores) return;
      // The validation split has already kept the model from overfitting.
      if (planned.plan.validation !== undefined) return;
      // The last checkpoint has followed the history to the end of the run.
      const course = courseOf(history.past().evaluations);
      const ignored = occasionalPhases(planned.plan.phases);
      const verdict =
        course &&
        (await verdictOn(course, (first, last) => readLosses(path, first, last, ignored)));
      if (verdict === undefined) return;
      const { metric, best, hasDeclined } = course!;
      if (!hasDeclined || !mayChoose) return log.warn(verdict);
      if (await exists(join(checkpointsPath, stepName(best.step))))
        return log.warn(`${verdict} Commands take the better model with --step ${best.step}.`);
      const finding = { topic: 'overfitting', problem: verdict } as const;
      const lead = 'To get the better model, train again';
      log.warn(await adviseTrainingAgain(training, finding, lead, { keepBest: metric }));
    },
  };
}
