/** Inputs and results of a recipe's functions: from plain arrays to tensors, and back. */
import { type DataInput, type PhaseResult, type ShardOutcome, type Tensor } from '@lockstep/shared';
import type { Backend } from '@lockstep/tensorflow';

/** Metrics of some samples, each a mean over them. */
export interface Stats extends Pick<
  ShardOutcome,
  'lossDivisor' | 'metricDivisors' | 'predictions'
> {
  readonly metrics: Readonly<Record<string, number>>;
  /**
   * Weight of these metrics when those of several shards are averaged, if the recipe returns one;
   * else it is the number of samples.
   */
  readonly weight?: number;
}

/** Key under which the weight of metrics is returned among them: no metric can have this name. */
export const weightName = 'weight of the means';
/** Key of the `predictions` among metrics. They come last, since they alone are no scalar. */
export const predictionsName = 'the predictions';
/** Stands for a phase's loss among its results, since a metric may be called 'loss'. */
export const lossName = 'the loss';

/**
 * Keys under which the count by which a result divides, and its floor, are returned among metrics. A
 * proof also gets the divisor as it is written.
 */
export const divisorNames = (result: string): Record<'count' | 'floor' | 'divisor', string> => ({
  count: `count of ${result}`,
  floor: `floor of ${result}`,
  divisor: `divisor of ${result}`,
});

/** Key under which a summand of a result with several denominators is returned among metrics. */
export const summandName = (result: string, index: number): string =>
  `summand ${index} of ${result}`;

/** The keys of a result's summands among these values. */
export function summandNames(result: string, values: object): string[] {
  const names: string[] = [];
  while (summandName(result, names.length) in values) names.push(summandName(result, names.length));
  return names;
}

/**
 * Reads the values of tensors and disposes them. A GPU is waited for only once: all downloads are
 * requested before any is awaited.
 */
export async function readAll(
  { accelerator }: Pick<Backend, 'accelerator'>,
  tensors: readonly Tensor[],
): Promise<Float32Array[]> {
  try {
    return (
      accelerator?.download(tensors) ??
      (await Promise.all(tensors.map((tensor) => tensor.data<'float32'>())))
    );
  } finally {
    for (const tensor of tensors) tensor.dispose();
  }
}

/** Returns memory for an array of so many elements, if it has any. */
export type Offer = (length: number) => Float32Array | undefined;

export function withWeight(
  metrics: PhaseResult['metrics'],
  weight: Tensor | undefined,
): Record<string, Tensor> {
  return { ...metrics, ...(weight === undefined ? {} : { [weightName]: weight }) };
}

/**
 * Sets the weight of the means to 0 if all samples are masked out. A recipe that divides by the
 * number of unmasked samples may return NaN then.
 */
export async function weighed(
  stats: Stats,
  means: readonly number[],
  isEmpty: () => Promise<boolean>,
): Promise<Stats> {
  if (stats.weight !== undefined || !means.some(Number.isNaN) || !(await isEmpty())) return stats;
  const { predictions } = stats;
  return { metrics: zeros(stats.metrics), weight: 0, ...(predictions && { predictions }) };
}

/** Whether a result is no metric, but describes those: the name of a metric has no space. */
export const isHidden = (name: string): boolean => name.includes(' ');

export function statsOf(names: readonly string[], scalars: readonly ArrayLike<number>[]): Stats {
  if (names.at(-1) === predictionsName)
    return {
      ...statsOf(names.slice(0, -1), scalars),
      predictions: Array.from(scalars[names.length - 1]!),
    };
  const values = Object.fromEntries(names.map((name, index) => [name, scalars[index]![0]!]));
  if (!names.some(isHidden)) return { metrics: values };
  const metrics = Object.fromEntries(Object.entries(values).filter(([name]) => !isHidden(name)));
  const weight = values[weightName];
  if (weight !== undefined) return { metrics: weight === 0 ? zeros(metrics) : metrics, weight };
  const divisorOf = (name: string): ShardOutcome['lossDivisor'] => {
    const keys = divisorNames(name);
    const [count, floor] = [values[keys.count], values[keys.floor]];
    if (count === undefined) return undefined;
    const summands = summandNames(name, values).map((each) => ({
      value: values[each]!,
      ...divisorOf(each),
    }));
    return {
      count,
      ...(floor !== undefined && { floor }),
      ...(summands.length > 0 && { summands }),
    };
  };
  const divisors = [lossName, ...Object.keys(metrics)].flatMap((name) => {
    const divisor = divisorOf(name);
    return divisor === undefined ? [] : [[name, divisor] as const];
  });
  const { [lossName]: lossDivisor, ...metricDivisors } = Object.fromEntries(divisors);
  return { metrics, ...(lossDivisor && { lossDivisor }), metricDivisors };
}

export interface LossAndStats extends Stats {
  readonly loss: number;
}

/** Names the numbers that a device has computed for a shard: the loss, and then the metrics. */
export function readLossAndStats(
  metricNames: readonly string[],
  [loss, ...metrics]: Iterable<number>,
): LossAndStats {
  const stats = statsOf(
    metricNames,
    metricNames.map((name, at) => metrics.slice(at, name === predictionsName ? undefined : at + 1)),
  );
  return { loss: stats.weight === 0 ? 0 : loss!, ...stats };
}

/** False if the recipe may have ignored every sample of the shard, as it does with padding. */
export const hasCounted = ({ loss, weight }: LossAndStats): boolean =>
  !Number.isNaN(loss) && weight !== 0;

function zeros(metrics: Stats['metrics']): Stats['metrics'] {
  return Object.fromEntries(Object.keys(metrics).map((name) => [name, 0]));
}

/** The samples of one shard, of one field of the data. */
export interface FieldBytes {
  readonly input: DataInput;
  readonly bytes: Uint8Array;
  /** The rows of all samples and the ids of these, if the worker has such a table. */
  readonly inTable?: { readonly rows: Uint8Array; readonly ids: Uint32Array };
}
