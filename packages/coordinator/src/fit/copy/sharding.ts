/** How the batches of a script's model are cut, so that it learns what `model.fit` would. */
import { allLayers, builtInClassOf, findBackwardLayers } from '@lockstep/models/core';
import {
  defaultShardCount,
  type LayersModel,
  LockstepError,
  printed,
  type Split,
  type BatchOrder,
  explainFewerShards,
  explainUnproved,
  mostShards,
  normalizedSamples,
} from '@lockstep/shared';
import { scriptSyntax, warnOnce } from '../script/notices.ts';
import type { FitOptions } from '../script/options.ts';
import { trainedWeights } from '../script/script-tf.ts';

export interface Sharding {
  readonly shards: number;
  /** The fewest samples that a shard may have. */
  readonly fewestSamples: number;
  /** Whether the loss and metrics of a batch are the means of those of its parts. */
  readonly isMean: boolean;
  /** The results that add up their samples. Shards then give only those of a full batch in training. */
  readonly sums?: Split['sums'];
  /** Whether the workers have yet to prove that. */
  readonly awaitsProof?: true;
  /** Whether workers return the outputs, and the script computes the metrics of the whole batch. */
  readonly returnsOutputs?: true;
}

export type ShardOptions = Pick<FitOptions, 'shards' | 'isPerShard' | 'workers'>;

const consent = 'give lockstep: { isPerShard: true }';
const mayBeSorted =
  'Batch normalization takes the statistics of each shard, and a batch that fit has not shuffled may be sorted.';

/** Whether a model takes statistics of its batches. Warns of frozen layers that do not. */
export function normalizesBatches(model: LayersModel): boolean {
  const backward = findBackwardLayers(model, trainedWeights(model));
  const normalizing = allLayers(model).filter(
    (layer) => builtInClassOf(layer) === 'BatchNormalization',
  );
  const ofBase = normalizing.find((layer) => !backward.has(layer));
  if (ofBase !== undefined)
    warnOnce(
      `Batch normalization that is frozen and comes before all trained weights, such as '${ofBase.name}', uses its moving averages, as in Keras. model.fit would use the statistics of each batch, and get other losses. For those, call the frozen part with apply(x, { training: true }), and train the rest on its output.`,
    );
  return normalizing.some((layer) => backward.has(layer));
}

/** Decides how batches are cut. Refuses `shards` where they could change what is learned. */
export function chooseSharding(
  split: Split,
  batches: BatchOrder,
  { shards: wanted, isPerShard = false }: ShardOptions,
): Sharding {
  const { obstacle, normalizes, sums } = split;
  const { batchSize } = batches;
  const isShuffled = batches.isShuffled || isPerShard;
  const usual = Math.min(
    defaultShardCount(batchSize),
    mostShards(split, { batchSize, isShuffled }),
  );
  const fewestSamples = normalizes === true && obstacle === undefined ? 2 : 1;
  const shards = Math.min(wanted ?? usual, Math.max(1, Math.floor(batchSize / fewestSamples)));
  const reason = obstacle ?? (normalizes === true && !isShuffled ? mayBeSorted : undefined);
  if (shards > 1 && reason !== undefined)
    throw new LockstepError(
      'recipe-invalid',
      printed(explainUnproved(reason, wanted!, consent), scriptSyntax),
    );
  const isMean = obstacle === undefined && sums === undefined && !isPerShard;
  return { shards, fewestSamples, isMean, ...(shards > 1 && { sums }) };
}

/** Leaves batches whole. */
export const unsplit: Sharding = { shards: 1, fewestSamples: 1, isMean: false };

/** Tells the script's user of fewer shards than usual, and of shards that are small for batch normalization. */
export function describeSharding(
  split: Split,
  { shards }: Sharding,
  batchSize: number,
  options: ShardOptions,
  announce: (sentence: string) => void,
): void {
  const areSmall = shards > 1 && batchSize < shards * normalizedSamples;
  if (areSmall && split.normalizes === true && options.isPerShard !== true)
    warnOnce(
      `Batch normalization uses the statistics of each of ${shards} shards, and those of fewer than ${normalizedSamples} samples are noisy. Leave out the option shards, or raise the batchSize.`,
    );
  if (shards > 1 || options.shards !== undefined || batchSize === 1) return;
  // The result is right. Only workers that the script has asked for are worth a warning.
  const tell = (options.workers ?? 1) > 1 ? warnOnce : announce;
  tell(printed(explainFewerShards(split, shards, consent), scriptSyntax));
}
