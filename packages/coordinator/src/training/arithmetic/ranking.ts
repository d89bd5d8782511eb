/** The metrics that rank all samples of an evaluation: the area under the ROC curve, and the average precision. */
import type { ShardOutputs } from '../data/held-out.ts';

/**
 * Scores the results of an evaluation's `ranking`, in any order of its shards. Each metric is the
 * mean over the classes that have both positives and negatives. Without any, there is no metric.
 */
export function scoreRanking(results: Iterable<ShardOutputs>): Record<string, number> {
  const shards = [...results];
  const classes = shards[0]?.forms[0]!.shape[0] ?? 0;
  const found = Array.from({ length: classes }, (_, column) => {
    const [positives, negatives]: [number[], number[]] = [[], []];
    for (const { count, values } of shards)
      for (let at = column; at < count * classes; at += classes)
        (values[count * classes + at] === 0 ? negatives : positives).push(values[at]!);
    return positives.length === 0 || negatives.length === 0
      ? []
      : [scoreClass(Float32Array.from(positives).sort(), Float32Array.from(negatives).sort())];
  }).flat();
  if (found.length === 0) return {};
  const meanOf = (name: keyof ClassScores): number =>
    found.reduce((sum, scores) => sum + scores[name], 0) / found.length;
  return {
    auc: meanOf('auc'),
    average_precision: meanOf('averagePrecision'),
    baseline_average_precision: meanOf('share'),
  };
}

type ClassScores = Record<'auc' | 'averagePrecision' | 'share', number>;

/**
 * Both lists are in ascending order. Samples with equal scores share a threshold, as in
 * scikit-learn: a tied pair counts half in the AUC, and precisions are not interpolated.
 */
function scoreClass(positives: Float32Array, negatives: Float32Array): ClassScores {
  const share = positives.length / (positives.length + negatives.length);
  // Sorting has put NaN last.
  if (Number.isNaN(positives.at(-1)) || Number.isNaN(negatives.at(-1)))
    return { auc: NaN, averagePrecision: NaN, share };
  let [pairs, precisions, below, notAbove, firstTied] = [0, 0, 0, 0, 0];
  positives.forEach((score, at) => {
    if (score > positives[firstTied]!) firstTied = at;
    while (negatives[below]! < score) below += 1;
    while (negatives[notAbove]! <= score) notAbove += 1;
    pairs += (below + notAbove) / 2;
    const hits = positives.length - firstTied;
    precisions += hits / (hits + negatives.length - below);
  });
  return {
    auc: pairs / positives.length / negatives.length,
    averagePrecision: precisions / positives.length,
    share,
  };
}
