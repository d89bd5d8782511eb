/** What a worker has seen while it computed a batch again, eagerly: the answer to the task `replay`. */
import { z } from 'zod';
import { anyNumber, count, flag, listOf, name, sentence } from './message-fields.ts';

/** How long a worker goes on with a replay. */
export const longestReplayMs = 30_000;
/** The most samples that a cause names. */
export const mostNamedSamples = 5;

const weight = z.object({
  network: name,
  /** As in the manifest. */
  name: sentence,
  norm: anyNumber,
  /** Of the whole batch, before clipping. Absent if the phase does not update the weight. */
  gradientNorm: anyNumber.exactOptional(),
});

const layer = z.object({
  network: name,
  /** For a sentence: "layer 'first' (Dense)". */
  subject: sentence,
  /** The size of the last axis of its output. */
  units: count,
  /** How many of those were 0 for all samples. */
  zeroUnits: count,
});

/** The operation from which the NaN or the infinity in a loss or a gradient comes. */
const cause = z.object({
  /** The function of TF.js that the loss or a layer has called, such as 'norm'. */
  operation: sentence,
  /** The kernel within that function, such as 'Sqrt'. */
  kernel: sentence,
  /** Whether the operation's gradient is not finite, and not its result. */
  isInGradient: flag,
  /** NaN, Infinity or -Infinity. */
  value: anyNumber,
  /** The operation's arguments at that element, if it works element by element. */
  operands: listOf(anyNumber, 2).exactOptional(),
  /** As the `subject` of a layer. */
  layer: sentence.exactOptional(),
  /** The place in the recipe's file, such as 'model.mjs:15'. */
  line: sentence.exactOptional(),
  /** The input or weight that had the value before the operation read it. */
  source: z.object({ kind: z.enum(['input', 'weight']), name: sentence }).exactOptional(),
  /** The first of the samples concerned, as places in the batch. */
  samples: listOf(count, mostNamedSamples),
  /** How many are concerned. 0 if that is not known. */
  sampleCount: count,
  /** The largest finite magnitude among the float32 inputs of the shard. */
  largestInput: anyNumber,
});

export const replay = z.object({
  /** Why the replay has no weights and layers, as a clause: 'it took more than 30 s'. */
  failure: sentence.exactOptional(),
  /** Trained and frozen weights of all networks, in the order of their manifests. */
  weights: z.array(weight).readonly(),
  /** The layers that the loss has called, in the order of their first calls. */
  layers: z.array(layer).readonly(),
  /** Absent if the loss and the gradient are finite. */
  cause: cause.exactOptional(),
});
export type Replay = z.infer<typeof replay>;

export const failedReplay = (failure: string): Replay => ({ failure, weights: [], layers: [] });
