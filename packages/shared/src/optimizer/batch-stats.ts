/** Loss and metrics of a batch, from those of its shards. */

/** The count by which a shard's mean divides, and the least count of a whole batch. */
interface Divisor {
  readonly count: number;
  readonly floor?: number;
  /** Of a value with several denominators: the means that it adds up. */
  readonly summands?: readonly Mean[];
}

/** Without a count, it is a mean over the samples. */
interface Mean extends Partial<Divisor> {
  readonly value: number;
}

/**
 * The means of one shard. `weight`: what they all divide by, if that is not the number of its samples.
 * Without it, each may have a divisor of its own.
 */
interface ShardStats {
  readonly loss: number;
  readonly metrics: Readonly<Record<string, number>>;
  readonly predictions?: readonly number[];
  readonly weight?: number;
  readonly lossDivisor?: Divisor;
  readonly metricDivisors?: Readonly<Record<string, Divisor>>;
}

export interface BatchStats extends Pick<ShardStats, 'loss' | 'metrics' | 'predictions'> {
  /**
   * The factor that the sum of the shards' gradients still lacks: 1, unless the recipe weighs
   * samples.
   */
  readonly factor: number;
}

/**
 * Averages the losses and metrics of shards over the batch. `outcomes`: of every shard, in shard
 * order. `sizes`: their samples.
 */
export function batchStats(outcomes: readonly ShardStats[], sizes: readonly number[]): BatchStats {
  const names = Object.keys(outcomes[0]!.metrics);
  const metrics = Object.fromEntries(
    names.map((name) => [name, meanOfTotal(addShards(outcomes, sizes, name))]),
  );
  const isValid = outcomes.every(({ weight = 0 }) => weight >= 0);
  const loss = addShards(outcomes, sizes);
  const samples = sizes.reduce((total, each) => total + each, 0);
  return {
    loss: isValid ? meanOfTotal(loss) : NaN,
    metrics,
    ...(outcomes[0]!.predictions && { predictions: outcomes.flatMap((each) => each.predictions!) }),
    factor: isValid && divisorOf(loss) !== 0 ? samples / divisorOf(loss) : 1,
  };
}

export interface Total {
  readonly sum: number;
  readonly count: number;
  /** The least of the shards' floors. */
  readonly floor: number | undefined;
  readonly summands: readonly Total[];
}

const divisorOf = ({ count, floor = -Infinity }: Total): number => Math.max(count, floor);

/** `ifEmpty`: the value of a mean for which no sample counts. */
export function meanOfTotal(total: Total, ifEmpty = 0): number {
  if (total.summands.length > 0)
    return total.summands.reduce((sum, each) => sum + meanOfTotal(each, ifEmpty), 0);
  return divisorOf(total) === 0 ? ifEmpty : total.sum / divisorOf(total);
}

const nothing: Total = { sum: 0, count: 0, floor: undefined, summands: [] };

function addMean(total: Total, mean: Mean, samples: number): Total {
  const { value, count = samples, floor } = mean;
  return {
    sum: total.sum + value * count,
    count: total.count + count,
    floor: floor === undefined ? total.floor : Math.min(total.floor ?? Infinity, floor),
    summands: addSummands(total, mean, samples),
  };
}

/**
 * Summands are used only if all shards that count have equally many. A shard of one sample may have
 * more: `squeeze` makes the values of its sample scalars, which are then taken apart too.
 */
function addSummands(
  total: Total,
  { count, summands = [] }: Mean,
  samples: number,
): Total['summands'] {
  if (summands.length === 0 && (count ?? samples) === 0) return total.summands;
  if (total.count !== 0 && summands.length !== total.summands.length) return [];
  return summands.map((each, at) => addMean(total.summands[at] ?? nothing, each, samples));
}

/**
 * Adds up a metric, or else the loss, from the shards' means. They are added in shard order, so the
 * result is the same for any assignment. `earlier`: a total to continue.
 */
export function addShards(
  outcomes: readonly ShardStats[],
  sizes: readonly number[],
  metric?: string,
  earlier: Total = nothing,
): Total {
  return outcomes.reduce((total, outcome, shard) => {
    const divisor = metric === undefined ? outcome.lossDivisor : outcome.metricDivisors?.[metric];
    // An empty shard of a private run has no metrics.
    const value = metric === undefined ? outcome.loss : (outcome.metrics[metric] ?? 0);
    return addMean(total, { value, ...divisor }, outcome.weight ?? sizes[shard]!);
  }, earlier);
}
