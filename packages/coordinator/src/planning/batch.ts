/**
 * The size of a run's batch, its number of shards and its learning rate: from the options, or else
 * the recipe's for the kind of device.
 */
import { constants } from 'node:buffer';
import { batchBytes } from '@lockstep/data/core';
import type { LoadedRecipe } from '@lockstep/models/core';
import {
  dataInputsOf,
  type DeviceKind,
  maximumShardsOption,
  minDefaultShards,
  LockstepError,
  type Recipe,
  sizeText,
  type Split,
  defaultShardCount,
  memoryBytes,
  mostShards,
} from '@lockstep/shared';
import type { Options } from '../options/option-table.ts';
import { derived, type Provenance } from './plan-values.ts';

export type BatchFlags = Pick<Options, 'batchSize' | 'shards' | 'learningRate'>;

export interface Batch {
  readonly batchSize: number;
  readonly shardCount: number;
  /** The batch size without `--batch-size`. */
  readonly defaultBatchSize: number;
  /** The recipe's defaults for GPUs, if the workers have GPUs. */
  readonly onGpu: Recipe['onGpu'];
  /** The most samples that a worker computes at a time. */
  readonly shardRows: number;
  /** The rate that replaces those of the recipe's optimizers. */
  readonly learningRate: number | undefined;
  /** Where each value comes from, unless an option gives it. */
  readonly origins: Readonly<Record<keyof BatchFlags, Provenance>>;
}

/** A batch grows only while an epoch keeps this many updates: a model learns less from fewer. */
const fewestBatches = 128;

/**
 * Chooses the batch. `samples` is the size of the training split, once that is known.
 * `fittingRows`: the most samples of a shard, if the usual ones do not fit into a worker's memory.
 * `split`: what a worker has found to limit the shards, which memory does not override.
 */
export function chooseBatch(
  flags: BatchFlags,
  recipe: Recipe,
  devices: DeviceKind,
  samples = 0,
  fittingRows?: number,
  split: Split = {},
): Batch {
  const onGpu = devices === 'gpu' ? recipe.onGpu : undefined;
  const defaultBatchSize = onGpu === undefined ? recipe.batchSize : growBatch(onGpu, samples);
  const batchSize = flags.batchSize ?? defaultBatchSize;
  const usual =
    fittingRows === undefined
      ? countShards(batchSize, recipe, devices)
      : Math.ceil(batchSize / fittingRows);
  const most = mostShards(split, { batchSize, isShuffled: true });
  const shardCount = flags.shards ?? Math.min(usual, most);
  const shardRows = Math.ceil(batchSize / shardCount);
  // Only a recipe whose batch grows with the data has a rate that grows with the batch.
  const scalesRate = onGpu?.learningRate !== undefined && onGpu.mostShards !== undefined;
  const defaultRate = onGpu && scaledRate(onGpu, scalesRate ? batchSize : onGpu.batchSize);
  const ofMemory = fittingRows === undefined ? '' : ', which fit into memory';
  const need = split.obstacle === undefined ? 'batch normalization' : 'the loss';
  const limit = most < usual ? `, as ${need} needs` : ofMemory;
  return {
    batchSize,
    shardCount,
    defaultBatchSize,
    onGpu,
    shardRows,
    learningRate: flags.learningRate ?? defaultRate,
    origins: {
      batchSize: { origin: onGpu === undefined ? 'recipe' : 'recipe on GPUs' },
      shards: derived(['batchSize'], `micro-batches of ${shardRows}${limit}`),
      learningRate: scalesRate
        ? derived(['batchSize'], 'it grows with the square root')
        : { origin: defaultRate === undefined ? 'recipe' : 'recipe on GPUs' },
    },
  };
}

/**
 * What a run expects of its model until a worker has built it. A wrong guess changes no result: it
 * only costs a second start of the workers.
 */
export function presumedSplit(
  code: LoadedRecipe['code'],
  { epsilon }: Pick<Options, 'epsilon'>,
): Split {
  const isNamed = code?.mentions('batchNormalization') === true;
  // A private run has no batch normalization.
  return isNamed && epsilon === undefined ? { normalizes: true } : {};
}

/** Doubles a recipe's batch for GPUs as often as its `mostShards` and the data allow. */
function growBatch(
  { batchSize, shards = minDefaultShards, mostShards = 0 }: NonNullable<Recipe['onGpu']>,
  samples: number,
): number {
  const fewestShards = Math.min(shards, batchSize);
  let factor = 1;
  while (
    2 * factor * fewestShards <= mostShards &&
    2 * factor * batchSize * fewestBatches <= samples
  )
    factor *= 2;
  return factor * batchSize;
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
    `--batch-size ${batchSize} takes ${sizeText(bytes)} of samples at a time, and this machine has ${sizeText(available)} of memory: lower --batch-size, or use ${smaller}, in the recipe too.`,
  );
}
