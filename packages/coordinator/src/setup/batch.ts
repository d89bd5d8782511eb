/**
 * The size of a run's batch, its number of shards and its learning rate: from the options, or else
 * the recipe's for the kind of device.
 */
import { type DeviceKind, fewestUsualShards, type Recipe, usualShardCount } from '@lockstep/shared';
import type { Options } from '../options/option-table.ts';

export interface Batch {
  readonly batchSize: number;
  readonly shardCount: number;
  /** The recipe's defaults on GPUs, if they hold. */
  readonly onGpu: Recipe['onGpu'];
  /** The most samples that a worker computes at a time. */
  readonly shardRows: number;
  /** Replaces the rates of the recipe's optimizers. */
  readonly learningRate: number | undefined;
}

/** A batch grows only while an epoch keeps this many updates: a model learns less from fewer. */
const fewestBatches = 128;

/**
 * Whether a recipe's defaults for GPUs hold. They belong together, so `--batch-size` drops them
 * all.
 */
export const takesGpuDefaults = ({ batchSize }: Options, devices: DeviceKind): boolean =>
  devices === 'gpu' && batchSize === undefined;

/** `samples`: of the data, once that is known. */
export function batchOf(options: Options, recipe: Recipe, devices: DeviceKind, samples = 0): Batch {
  const onGpu = takesGpuDefaults(options, devices) ? recipe.onGpu : undefined;
  let batchSize = options.batchSize ?? onGpu?.batchSize ?? recipe.batchSize;
  let shardCount =
    options.shards ??
    (onGpu === undefined
      ? usualShardCount(batchSize)
      : Math.min(batchSize, onGpu.shards ?? fewestUsualShards));
  const mostShards = options.shards ?? onGpu?.mostShards ?? 0;
  while (2 * shardCount <= mostShards && 2 * batchSize * fewestBatches <= samples)
    [batchSize, shardCount] = [2 * batchSize, 2 * shardCount];
  const learningRate = options.learningRate ?? (onGpu && scaledRate(onGpu, batchSize));
  return {
    batchSize,
    shardCount,
    onGpu,
    shardRows: Math.ceil(batchSize / shardCount),
    learningRate,
  };
}

/**
 * The square-root scaling rule for Adam (Malladi et al. 2022), rounded to a number that one can
 * type as `--learning-rate`.
 */
function scaledRate(
  { learningRate, batchSize: usual }: NonNullable<Recipe['onGpu']>,
  batchSize: number,
): number | undefined {
  return learningRate && Number((learningRate * Math.sqrt(batchSize / usual)).toPrecision(3));
}
