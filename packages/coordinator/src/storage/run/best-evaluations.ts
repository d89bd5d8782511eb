/** Compares the evaluations of a run by one metric. Pure. */
import { judgedMetric, judgedValue } from '@lockstep/shared';
import type { EvaluationLine } from '../../training/arithmetic/evaluation.ts';

export interface BestEvaluation {
  readonly step: number;
  readonly evaluation: string;
  readonly metric: string;
  readonly value: number;
}

/**
 * Finds the best evaluation for each number of samples, since scores of different numbers cannot be
 * compared. That of the number used last comes first. Of equal values, the earliest is the best.
 */
export function findBestEvaluations(
  metric: string,
  lines: readonly EvaluationLine[],
): BestEvaluation[] {
  const judged = judgedMetric(metric)!;
  const sign = judged.order === 'min' ? 1 : -1;
  const bySamples = new Map<number, BestEvaluation>();
  let lastStep: number | undefined;
  for (const line of lines) {
    const { step, evaluation, samples } = line;
    const value = judgedValue(judged, line);
    // If several evaluations of a step have the metric, the first counts.
    if (value === undefined || step === lastStep) continue;
    lastStep = step;
    if (!Number.isFinite(value)) continue;
    const best = bySamples.get(samples);
    const isBetter = best === undefined || sign * value < sign * best.value;
    bySamples.delete(samples);
    bySamples.set(samples, isBetter ? { step, evaluation, metric: judged.name, value } : best);
  }
  return [...bySamples.values()].toReversed();
}
