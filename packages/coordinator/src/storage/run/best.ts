/**
 * Keeps track of the best evaluation of a run (`--keep-best`), and ends the run when no later one
 * is better (`--patience`).
 */
import { judgedMetric, judgedValue, type Logger, validationName } from '@lockstep/shared';
import type { EvaluationLine } from '../../training/arithmetic/evaluation.ts';
import type { Verdict } from '../../training/core/events.ts';
import { type BestEvaluation, findBestEvaluations } from './best-evaluations.ts';
import { condenseEvaluations, type KeptEvaluation } from './condense.ts';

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
  /** Steps that are evaluated only because the run once ended there. They use up no patience. */
  readonly formerEnds?: readonly number[];
  /** Whether the weights of a step are gone, so that a new best need not beat its evaluation. */
  readonly isLost?: (step: number) => boolean;
  readonly log: Pick<Logger, 'info' | 'warn'>;
}

/**
 * Keeps track of the best evaluation, by evaluations alone, so that a resumed run ends at the same
 * step. `history`: its earlier ones.
 */
export function createBest(options: BestOptions, history: readonly KeptEvaluation[]) {
  const { metric, patience = Infinity, totalSteps, lastEvaluation } = options;
  const { formerEnds = [], isLost, log } = options;
  const judged = judgedMetric(metric)!;
  const { name, order } = judged;
  let evaluations = [...history];
  const findBest = (): BestEvaluation | undefined =>
    findBestEvaluations(
      metric,
      evaluations.filter(({ step }) => !isLost?.(step)),
    )[0];
  /** The best evaluation after training began, by its number of samples: --patience counts from it. */
  const records = new Map<number, EvaluationLine>();
  /** How many evaluations there were since the last record. */
  let worse = 0;
  let lastStep: number | undefined;
  const metrics = new Set<string>();

  const judge = (line: KeptEvaluation): Verdict | undefined => {
    const { step, evaluation } = line;
    for (const each of Object.keys(line.metrics)) metrics.add(`${evaluation}/${each}`);
    const value = judgedValue(judged, line);
    // If several evaluations of a step have the metric, the first counts.
    if (value === undefined || step === lastStep) return undefined;
    const { length: ends } = formerEnds.filter((end) => end > (lastStep ?? 0) && end <= step);
    lastStep = step;
    if (step === 0) return {};
    const rivals = [records.get(line.samples) ?? [], line].flat();
    const isRecord = findBestEvaluations(metric, rivals)[0]?.step === step;
    if (isRecord) records.set(line.samples, line);
    worse = isRecord ? 0 : worse + 1 + (line.omittedBefore ?? 0) - ends;
    return worse >= patience ? { stopsEarly: true } : {};
  };
  for (const line of history) judge(line);

  return {
    take(line: EvaluationLine): Verdict {
      evaluations.push(line);
      const verdict = judge(line);
      const best = findBest();
      const isBest = verdict !== undefined && best?.step === line.step;
      // Step 0 has no evaluation but `quality`.
      const isLastOfStep = line.evaluation === lastEvaluation && line.step > 0;
      if (isLastOfStep && line.step !== lastStep) {
        const sentence = `--keep-best ${metric}: no evaluation reports this metric. The metrics are ${[...metrics].join(', ')}.`;
        // Only a run that was never evaluated before is refused: others went on without the metric.
        if (history.every(({ step }) => step === 0) && line.step < totalSteps)
          return {
            refusal: {
              code: 'usage',
              reason: `${sentence} Name one of these when you resume it (--keep-best).`,
            },
          };
        log.warn(sentence);
      }
      if (isBest) {
        const extreme = order === 'min' ? 'lowest' : 'highest';
        log.info(
          `The ${extreme} ${name} so far: the checkpoint of step ${line.step} is kept (--keep-best ${metric}).`,
        );
      }
      if (verdict?.stopsEarly) {
        const since = worse === 1 ? 'The evaluation was' : `${worse} evaluations in a row were`;
        log.info(
          `${since} no better than that of step ${findBestEvaluations(metric, evaluations)[0]?.step ?? 0}: the run ends here (--patience).`,
        );
      }
      return { ...verdict, ...(isBest && { isBest }) };
    },
    ofKeptModel: (line: EvaluationLine) => ofKeptModel(line, findBest(), evaluations),
    metric,
    patience,
    totalSteps,
    /** The evaluations that still matter. */
    get evaluations(): readonly EvaluationLine[] {
      return evaluations;
    },
    /** Forgets evaluations that decide nothing any more. `names`: the checkpoints that exist. */
    condense(names: readonly string[]): void {
      evaluations = condenseEvaluations(evaluations, names);
    },
    /** The best evaluation whose weights are not lost. */
    found: findBest,
    /** Whether --patience ended the run after this step. */
    endedWith: (step: number) => step === lastStep && worse >= patience,
  };
}

/**
 * If the validation split has chosen an earlier step, the test split's scores are those of that
 * step. So the last ones are always those of the model that the run keeps.
 */
function ofKeptModel(
  line: EvaluationLine,
  best: BestEvaluation | undefined,
  earlier: readonly EvaluationLine[],
): EvaluationLine {
  if (line.split !== 'test' || best?.evaluation !== validationName) return line;
  const kept = earlier.find(
    ({ step, evaluation, samples }) =>
      step === best.step && evaluation === line.evaluation && samples === line.samples,
  );
  return kept === undefined ? line : { ...line, modelStep: kept.step, metrics: kept.metrics };
}
