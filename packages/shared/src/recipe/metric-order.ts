/**
 * Whether more or less of a metric is better. Names like `reconstruction` do not say it, so the
 * user has to: `reconstruction:min`.
 */
import { LockstepError } from '../program/errors.ts';

type MetricOrder = 'min' | 'max';

/**
 * Matches a metric as options name it: `EVALUATION/METRIC:ORDER`; evaluation and order are
 * optional.
 */
export const metricPattern = /^(?:([A-Za-z][\w-]*)\/)?([A-Za-z]\w*)(?::(min|max))?$/;

export interface JudgedMetric {
  /**
   * Name of the evaluation that has the metric. Undefined: the first evaluation of a step that has
   * it.
   */
  readonly evaluation: string | undefined;
  readonly name: string;
  readonly order: MetricOrder;
}

const costs = wordsOf(`
  mae mse rmse mape smape wape msle rmsle nrmse mad err deviation residual distance dist divergence kl kld js jsd fid kid mmd emd lpips chamfer
  hausdorff wasserstein perplexity ppl bits nats bpd bpc bpb nll crossentropy cross xent bce cce brier hinge huber wer cer ter eer ece mce
  cost penalty regret wrong mistake violation misclassified hamming pinball crps
`);
const gains = wordsOf(`
  accuracy acc auc auroc auprc auroc roc f1 f2 fbeta fscore score precision recall sensitivity specificity ap map ndcg dcg mrr hit bleu rouge
  meteor chrf iou miou jaccard dice psnr ssim r2 correlation corr pearson spearman kendall kappa mcc elbo likelihood similarity agreement correct
  purity silhouette reward top coverage
`);

/**
 * Whether less or more of a metric is better, by the words of its name (`valMAE`, `val_mae`).
 * Undefined if they say nothing, or both.
 */
export function orderOfMetric(name: string): MetricOrder | undefined {
  const parts = name
    .replace(/([a-z\d])([A-Z])/g, '$1_$2')
    .replace(/([A-Z])([A-Z][a-z])/g, '$1_$2')
    .toLowerCase()
    .split('_');
  const words = [name.toLowerCase(), ...parts].flatMap((word) => [
    word,
    word.replace(/s$/, ''),
    word.replace(/\d+$/, ''),
  ]);
  const isCost = /loss|error/i.test(name) || words.some((word) => costs.has(word));
  const isGain = words.some((word) => gains.has(word));
  // `negativeLogLikelihood` is a cost, and scikit-learn's `neg_mean_squared_error` a gain.
  if (parts.includes('negative') || parts.includes('neg'))
    return isGain ? 'min' : isCost ? 'max' : undefined;
  if (/loss|error/i.test(name)) return 'min';
  return isCost === isGain ? undefined : isCost ? 'min' : 'max';
}

/**
 * Parses a metric's name, and whether less or more of it is better: `test/loss`, `distance:min`.
 * Undefined if either is unknown.
 */
export function judgedMetric(text: string): JudgedMetric | undefined {
  const [, evaluation, name = '', suffix] = metricPattern.exec(text) ?? [];
  const order = (suffix as MetricOrder | undefined) ?? orderOfMetric(name);
  return order === undefined ? undefined : { evaluation, name, order };
}

/**
 * The metric's value in an evaluation; undefined if it has none. `val_loss` means `loss`, as in
 * Keras.
 */
export function judgedValue(
  { evaluation, name }: JudgedMetric,
  found: { readonly evaluation: string; readonly metrics: Readonly<Record<string, number>> },
): number | undefined {
  if (evaluation !== undefined && evaluation !== found.evaluation) return undefined;
  return found.metrics[Object.hasOwn(found.metrics, name) ? name : name.replace(/^val_/, '')];
}

/**
 * Adds to an option's metric whether less or more of it is better, for config.json: `accuracy`
 * becomes `accuracy:max`. Throws `usage`.
 */
export function orderedMetric(flag: string, value: unknown): string {
  const [metric, , , suffix] = (typeof value === 'string' && metricPattern.exec(value)) || [];
  if (metric === undefined)
    throw new LockstepError(
      'usage',
      `${flag} takes the name of a metric, such as accuracy, test/accuracy or distance:min, not '${String(value)}'.`,
    );
  const order = judgedMetric(metric)?.order;
  if (order === undefined)
    throw new LockstepError(
      'usage',
      `${flag} ${metric}: the metric's name does not say whether higher or lower is better. Give ${metric}:min or ${metric}:max.`,
    );
  return suffix === undefined ? `${metric}:${order}` : metric;
}

function wordsOf(list: string): ReadonlySet<string> {
  return new Set(list.trim().split(/\s+/));
}
