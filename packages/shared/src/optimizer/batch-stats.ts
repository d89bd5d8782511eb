/** Loss and metrics of a batch, from those of its shards. */

/**
 * The means of one shard. `weight`: what they divide by, if that is not the number of its samples.
 */
interface ShardStats {
  readonly loss: number;
  readonly metrics: Readonly<Record<string, number>>;
  readonly weight?: number;
}

export interface BatchStats extends Omit<ShardStats, 'weight'> {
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
  const weights = sizes.map((size, shard) => outcomes[shard]!.weight ?? size);
  const meanOf = (stat: (outcome: ShardStats) => number): number =>
    mean(outcomes.map(stat), weights);
  const names = Object.keys(outcomes[0]!.metrics);
  const metrics = Object.fromEntries(
    names.map((name) => [name, meanOf((outcome) => outcome.metrics[name]!)]),
  );
  const isValid = weights.every((weight) => weight >= 0);
  const weight = totalOf(weights);
  return {
    loss: isValid ? meanOf(({ loss }) => loss) : NaN,
    metrics,
    factor: weight > 0 ? totalOf(sizes) / weight : 1,
  };
}

const totalOf = (numbers: readonly number[]): number =>
  numbers.reduce((total, each) => total + each, 0);

/**
 * Mean over the batch from the shards' means, added in shard order: the same for any assignment. 0
 * if no sample counts.
 */
function mean(values: readonly (number | undefined)[], weights: readonly number[]): number {
  let sum = 0;
  let count = 0;
  for (const [shard, value] of values.entries()) {
    // An empty shard of a private run has no metrics.
    sum += (value ?? 0) * weights[shard]!;
    count += weights[shard]!;
  }
  return count === 0 ? 0 : sum / count;
}
