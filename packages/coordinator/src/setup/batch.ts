/**
 * The size of a run's batch, its number of shards and its learning rate: from the options, or else
 * the recipe's for the kind of device.
 */
import { constants } from 'node:buffer';
import { batchBytes } from '@lockstep/data';
import {
  dataInputsOf,
  type DeviceKind,
  maximumShardsOption,
  minDefaultShards,
  LockstepError,
  type Recipe,
  sizeText,
  defaultShardCount,
  memoryBytes,
} from '@lockstep/shared';
import type { Options } from '../options/option-table.ts';

export type BatchFlags = Pick<Options, 'batchSize' | 'shards' | 'learningRate'>;

export interface Batch {
  readonly batchSize: number;
  readonly shardCount: number;
  /** The recipe's defaults on GPUs, if they hold. */
  readonly onGpu: Recipe['onGpu'];
  /** The most samples that a worker computes at a time. */
  readonly shardRows: number;
  /** The rate that replaces those of the recipe's optimizers. */
  readonly learningRate: number | undefined;
}

/** A batch grows only while an epoch keeps this many updates: a model learns less from fewer. */
const fewestBatches = 128;

/**
 * Whether a recipe's defaults for GPUs hold. They belong together, so `--batch-size` drops all
 * but the size of a shard.
 */
export const takesGpuDefaults = (
  { batchSize }: Pick<BatchFlags, 'batchSize'>,
  devices: DeviceKind,
): boolean => devices === 'gpu' && batchSize === undefined;

/** Chooses the batch. `samples` is the size of the training split, once that is known. */
export function chooseBatch(
  flags: BatchFlags,
  recipe: Recipe,
  devices: DeviceKind,
  samples = 0,
): Batch {
  const onGpu = takesGpuDefaults(flags, devices) ? recipe.onGpu : undefined;
  let batchSize = flags.batchSize ?? onGpu?.batchSize ?? recipe.batchSize;
  let shardCount = flags.shards ?? countShards(batchSize, recipe, devices);
  const mostShards = flags.shards ?? onGpu?.mostShards ?? 0;
  while (2 * shardCount <= mostShards && 2 * batchSize * fewestBatches <= samples)
    [batchSize, shardCount] = [2 * batchSize, 2 * shardCount];
  const learningRate = flags.learningRate ?? (onGpu && scaledRate(onGpu, batchSize));
  return {
    batchSize,
    shardCount,
    onGpu,
    shardRows: Math.ceil(batchSize / shardCount),
    learningRate,
  };
}

/**
 * The default of `--shards`. On GPUs a shard is as large as in the recipe's own batch for them: a GPU
 * takes almost as long for a smaller one, and a larger one may not fit.
 */
export function countShards(batchSize: number, { onGpu }: Recipe, devices: DeviceKind): number {
  if (devices !== 'gpu' || onGpu === undefined) return defaultShardCount(batchSize);
  const count = Math.ceil((batchSize * (onGpu.shards ?? minDefaultShards)) / onGpu.batchSize);
  return Math.min(count, batchSize, maximumShardsOption);
}

/**
 * The square-root scaling rule for Adam (Malladi et al. 2022), rounded to a number that one can
 * type as `--learning-rate`.
 */
function scaledRate(
  { learningRate, batchSize: defaultBatchSize }: NonNullable<Recipe['onGpu']>,
  batchSize: number,
): number | undefined {
  return (
    learningRate && Number((learningRate * Math.sqrt(batchSize / defaultBatchSize)).toPrecision(3))
  );
}

/** Throws `usage` if two batches do not fit into memory: one is read while another is sent. */
export function checkBatchMemory(
  recipe: Recipe,
  batchSize: number,
  { pictureSize }: Pick<Options, 'pictureSize'>,
  available = memoryBytes(),
): void {
  const bytes = batchBytes(
    recipe.phases.map((phase) => dataInputsOf(recipe, phase)),
    batchSize,
  );
  if (2 * bytes <= available && bytes <= constants.MAX_LENGTH) return;
  const smaller =
    pictureSize === undefined
      ? 'smaller samples'
      : `smaller images than --picture-size ${pictureSize}`;
  throw new LockstepError(
    'usage',
    `--batch-size ${batchSize} takes ${sizeText(bytes)} of samples at a time, and this machine has ${sizeText(available)} of memory: lower it, or use ${smaller}, in the recipe too.`,
  );
}
