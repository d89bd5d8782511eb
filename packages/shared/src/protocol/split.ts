/**
 * How many shards a model allows, for recipes and for `fit`. A run begins with the usual number. Its
 * first worker reports whether the loss is a mean over samples, and the number is lowered if need be. Pure.
 */
import type { Manifests } from '../numbers/tensor/manifest.ts';
import { msg, option, type UserMessage } from '../program/user-message.ts';
import type { Split } from './messages.ts';

/** Fewest samples of a shard for batch normalization: usual for one GPU in data parallelism. */
export const normalizedSamples = 32;

export interface BatchOrder {
  readonly batchSize: number;
  /** Whether Lockstep has shuffled their samples, so that every shard is like the whole batch. */
  readonly isShuffled: boolean;
}

/** Names the networks that take statistics of their batches. */
export function findNormalizing(manifests: Manifests): string[] {
  return Object.entries(manifests)
    .filter(([, { state }]) =>
      state?.parameters.some(
        ({ frozen, normalizes }) => frozen === undefined && normalizes === undefined,
      ),
    )
    .map(([name]) => name);
}

/** The most shards that a model gets by default. */
export function mostShards(
  { obstacle, normalizes }: Split,
  { batchSize, isShuffled }: BatchOrder,
): number {
  if (obstacle !== undefined) return 1;
  if (normalizes !== true) return Infinity;
  // A batch in a script's order may be sorted, as real samples before fake ones are. Normalizing
  // each part by itself would remove the difference that the model is to learn.
  return isShuffled ? Math.max(1, Math.floor(batchSize / normalizedSamples)) : 1;
}

const adviseConsent = (consent: string): string =>
  `To split it anyway, ${consent}. That changes the loss: each shard then has one of its own.`;

/** Says why a model has fewer shards than usual. `consent`: how to declare `isPerShard`. */
export function explainFewerShards(
  { obstacle }: Split,
  shards: number,
  consent: string,
): UserMessage {
  if (obstacle !== undefined)
    return msg`${obstacle} So one worker computes each batch. To use more, return a mean of each sample's own loss. ${adviseConsent(consent)}`;
  const result =
    shards === 1 ? 'one worker computes each batch' : `each batch has only ${shards} shards`;
  return msg`Batch normalization needs ${normalizedSamples} shuffled samples in a shard, so ${result}. To use more workers, shuffle larger batches, as with ${option({ batchSize: 4 * normalizedSamples })}.`;
}

/** The refusal of several shards for a loss that is not known to be a mean. */
export function explainUnproved(obstacle: string, shards: number, consent: string): UserMessage {
  return msg`${obstacle} So ${option({ shards })} could change the result. Give ${option({ shards: 1 })}. To save memory, lower ${option('batchSize')}. ${adviseConsent(consent)}`;
}

/** Says which metrics a run leaves out, and how to get them. */
export function explainUnreported(unreported: NonNullable<Split['unreported']>): UserMessage {
  const names = [...new Set(unreported.map(({ metric }) => `'${metric}'`))].join(', ');
  const { phase, metric, reason } = unreported[0]!;
  return msg`The log and the metrics leave out ${names}, whose average over shards would be wrong: '${metric}' of phase '${phase}' is not a mean over samples, since ${reason}. Training is not affected. Return a mean, such as the squared error in place of its root, or start a run with ${option({ shards: 1 })}.`;
}

export const consentInRecipe = 'give the phase isPerShard: true';
