/**
 * WORK, START and RESULT: the messages of every training step. Evaluation and generation use them
 * too.
 */
import { z } from 'zod';
import { payload } from './carrier/payload.ts';
import { generateFields } from './generate-request.ts';
import {
  anyNumber,
  count,
  fence,
  flag,
  listOf,
  name,
  networkNames,
  nodes,
  roundsAhead,
  whole,
} from './message-fields.ts';
import { replay } from './replay.ts';
import { maximumShards } from './setting-table.ts';

/**
 * The tasks that a worker can be given. `return`: its replica of the model, at the end of a loan.
 * `replay`: the whole batch of a round, eagerly, to see what happens in it.
 */
export const tasks = ['gradient', 'generate', 'evaluate', 'return', 'replay'] as const;

/**
 * Number of a WORK message, since the coordinator's start: an answer counts for exactly the WORK it
 * names.
 */
const workId = count;

/**
 * WORK, from the coordinator: compute. The payload holds the weights of `sends`, then those of
 * `states` and `averages`, then the samples of `shards` in shard order (`sampleBlocks`), filled up
 * to whole float32, if the phase or evaluation reads data.
 */
export const work = z.object({
  type: z.literal('work'),
  ...fence,
  workId,
  task: z.enum(tasks),
  /** In a pool: the id of the variant to compute, for which the worker has said READY. */
  variant: whole.exactOptional(),
  /**
   * An index into recipe.phases or, for `evaluate`, into recipe.evaluations. The index after the
   * last evaluation means `quality`.
   */
  phase: count,
  shards: listOf(count, maximumShards),
  /** The number of samples in the batch of a `gradient`, if it is not the run's batch size. */
  batchSize: whole.max(2 ** 21).exactOptional(),
  /**
   * The samples of the data's split that the shards are cut from, for `evaluate`. `isOnce`: no such
   * batch follows, so the evaluation is not worth compiling. `hasWholeBatches`: each shard is as
   * large as a batch of the run, or has the rest.
   */
  rows: z
    .object({ start: count, count: whole.max(2 ** 20), isOnce: flag, hasWholeBatches: flag })
    .readonly()
    .exactOptional(),
  ...generateFields.shape,
  /** The version of each network's weights to compute with. */
  versions: z.record(name, count),
  /** Networks whose weights are sent with this message. */
  sends: networkNames,
  /**
   * Networks of `sends` whose state is sent too, if any: moving averages, then frozen weights if
   * the worker has no earlier version.
   */
  states: networkNames.exactOptional(),
  /**
   * Networks to use with average weights, which are sent with this message, if any, for `generate`
   * and `evaluate`.
   */
  averages: networkNames.exactOptional(),
  /** Size of the samples in this message; 0 if there are none. */
  sampleBytes: count,
  /**
   * Where the batch begins in the run's stream of samples, for a worker that reads samples itself.
   */
  samplePosition: count.exactOptional(),
  /**
   * For a round of a private run that reads data: how many samples its batch has, and the seed of
   * its random inputs.
   */
  poisson: z
    .object({ samples: count.max(2 ** 21), seed: count })
    .readonly()
    .exactOptional(),
  /** For a `gradient`: the rounds that the worker is likely to get next, each by a START. */
  ahead: roundsAhead.exactOptional(),
  /** For a `gradient`: whether RESULT may have sparse sums. */
  takesSparse: flag,
  /** Whether RESULT is to say when this WORK was received, computed and answered. */
  timed: flag,
  payload,
});
export type Work = z.infer<typeof work>;

/**
 * START, from the coordinator through the worker's mailbox: compute the next of the rounds that
 * your last WORK has handed out ahead. It says where the new weights are, and its RESULT takes the
 * same way back.
 */
export const start = work
  .pick({
    workId: true,
    variant: true,
    versions: true,
    sends: true,
    states: true,
    sampleBytes: true,
    batchSize: true,
    poisson: true,
    takesSparse: true,
    timed: true,
    payload: true,
  })
  .extend({ type: z.literal('start'), ...fence });
export type StartMessage = z.infer<typeof start>;

/** The count by which a mean divides, and the least count of a whole batch, as in max(count, 1). */
const divisor = z.object({
  count: anyNumber,
  floor: anyNumber.exactOptional(),
  /** Of a value with several denominators: the means that it adds up. Without a count, over the samples. */
  summands: z
    .array(
      z.object({
        value: anyNumber,
        count: anyNumber.exactOptional(),
        floor: anyNumber.exactOptional(),
      }),
    )
    .readonly()
    .exactOptional(),
});

export const shardOutcome = z.object({
  shard: count,
  /** Mean loss over the shard's samples; 0 for an evaluation. */
  loss: anyNumber,
  /** Each metric's mean over the shard's samples, by name. */
  metrics: z.record(name, anyNumber),
  /** The outputs of a script's model, for metrics that need the whole batch (`packOutputs`). */
  predictions: z.array(anyNumber).readonly().exactOptional(),
  /** The denominator of the means of loss and metrics. Absent: the number of samples. */
  weight: anyNumber.exactOptional(),
  /** Without `weight`: the counts that the worker has found the loss and metrics to divide by. */
  lossDivisor: divisor.exactOptional(),
  metricDivisors: z.record(name, divisor).exactOptional(),
  /**
   * For a recipe that infers `outputs`, and the two results of an evaluation's `ranking`: the type
   * of each, and its shape for one sample.
   */
  outputs: z
    .array(z.object({ shape: z.array(count), dtype: z.enum(['float32', 'int32', 'bool']) }))
    .exactOptional(),
});
export type ShardOutcome = z.infer<typeof shardOutcome>;

/**
 * Times at which a worker received, computed and answered a WORK: milliseconds of its own monotonic
 * clock.
 */
export const workTimes = z.object({
  received: z.number(),
  started: z.number(),
  /** When the worker had set the networks' weights. */
  weights: z.number(),
  /** When each shard was computed, in ascending order of shards. */
  shards: listOf(z.number(), maximumShards),
  /** In a loan: when it had the first bucket of its gradient, if it computed that in buckets. */
  firstBucket: z.number().exactOptional(),
  computed: z.number(),
  /** In a loan: when it had the sum of all shards, and began to update its replica. */
  exchanged: z.number().exactOptional(),
  sent: z.number(),
});
export type WorkTimes = Readonly<z.infer<typeof workTimes>>;

/**
 * RESULT, a worker's answer to WORK. Its payload depends on the task:
 * - `gradient`: one sum of gradients for each of `nodes`. After `takesSparse`, an array that is
 *   shorter than the gradient is a packed sparse one (`sparse-flat.ts`).
 * - `generate`: the samples.
 * - `evaluate`: nothing, or for `quality` the features of each of `outcomes`. If those have
 *   `outputs`, one array with their values: shard by shard, and within each, output by output.
 * - `return`: nothing. The RESULT follows the last MODEL.
 * - `replay`: nothing. The findings are in the field `replay`.
 */
export const result = z.object({
  type: z.literal('result'),
  ...fence,
  workId,
  task: z.enum(tasks),
  nodes,
  outcomes: listOf(shardOutcome, maximumShards),
  computeSeconds: z.number().min(0),
  /** How long the worker has compiled since its last answer. Absent if it has not. */
  compileSeconds: z.number().min(0).exactOptional(),
  times: workTimes.exactOptional(),
  replay: replay.exactOptional(),
  payload,
});
export type Result = z.infer<typeof result>;
