/**
 * Keeps track of the best evaluation of a run (`--keep-best`), and ends the run when no later one
 * is better (`--patience`).
 */
import { judgedMetric, judgedValue, type Logger } from '@lockstep/shared';
import type { EvaluationLine } from '../../training/arithmetic/evaluation.ts';
import type { Verdict } from '../../training/core/events.ts';
import type { BestEvaluation } from './summary.ts';

export type Best = ReturnType<typeof createBest>;

export interface BestOptions {
  /**
   * The metric that says which evaluation is best, and whether its lowest or highest value is:
   * `test/loss:min`.
   */
  readonly metric: string;
  /** The run ends after so many evaluations in a row that are not better; undefined: never. */
  readonly patience: number | undefined;
  /**
   * How many steps the run has. After the last one, a missing metric is a warning instead of an
   * error.
   */
  readonly totalSteps: number;
  /**
   * The name of the recipe's last evaluation: if that does not have the metric either, the metric
   * is missing.
   */
  readonly lastEvaluation: string;
  readonly better: (found: BestEvaluation) => void;
  readonly log: Pick<Logger, 'info' | 'warn'>;
}

/**
 * Keeps track of the best evaluation, by evaluations alone, so that a resumed run ends at the same
 * step. `history`: its earlier ones.
 */
export function createBest(
  { metric, patience = Infinity, totalSteps, lastEvaluation, better, log }: BestOptions,
  history: readonly EvaluationLine[],
) {
  const judged = judgedMetric(metric)!;
  const { name, order } = judged;
  let best: BestEvaluation | undefined;
  /** How many evaluations there were since the best one. */
  let worse = 0;
  let lastStep = 0;
  const metrics = new Set<string>();

  const isBetter = (value: number): boolean =>
    Number.isFinite(value) &&
    (best === undefined || (order === 'min' ? value < best.value : value > best.value));
  const judge = (line: EvaluationLine): Verdict | undefined => {
    const { step, evaluation } = line;
    for (const each of Object.keys(line.metrics)) metrics.add(`${evaluation}/${each}`);
    const value = judgedValue(judged, line);
    // If several evaluations of a step have the metric, the first counts.
    if (value === undefined || step === lastStep) return undefined;
    lastStep = step;
    if (isBetter(value)) {
      [best, worse] = [{ step, evaluation, metric: name, value }, 0];
      return { isBest: true };
    }
    worse += 1;
    return worse >= patience ? { isEnough: true } : {};
  };
  for (const line of history) judge(line);

  return {
    take(line: EvaluationLine): Verdict {
      const verdict = judge(line);
      if (verdict === undefined && line.evaluation === lastEvaluation && line.step !== lastStep) {
        const sentence = `--keep-best ${metric}: no evaluation has it. There are ${[...metrics].join(', ')}.`;
        // Only a run that was never evaluated before is refused: others went on without the metric.
        if (history.length === 0 && line.step < totalSteps)
          return {
            refusal: {
              code: 'usage',
              reason: `${sentence} Name one of these when you resume it (--keep-best).`,
            },
          };
        log.warn(sentence);
      }
      if (verdict?.isBest) {
        const extreme = order === 'min' ? 'lowest' : 'highest';
        log.info(
          `The ${extreme} ${name} so far: the checkpoint of step ${line.step} is kept (--keep-best ${metric}).`,
        );
        better(best!);
      }
      if (verdict?.isEnough) {
        const since = worse === 1 ? 'The evaluation was' : `${worse} evaluations in a row were`;
        log.info(
          `${since} no better than that of step ${best?.step ?? 0}: the run ends here (--patience).`,
        );
      }
      return verdict ?? {};
    },
    found: () => best,
    /** Whether --patience ended the run after this step. */
    endedWith: (step: number) => step === lastStep && worse >= patience,
  };
}
