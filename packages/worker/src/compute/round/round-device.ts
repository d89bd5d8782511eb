/** A worker's part of a round, and what `round.ts` asks of the device that computes it. Types only. */
import type { Rows } from '@lockstep/models/core';
import type { Bounds, Rounded, TreeNode } from '@lockstep/shared';
import type { GradientJob } from '../gradient-job.ts';
import type { DataRows, DeclaredInputs } from '../inputs/rows.ts';
import type { FieldBytes } from '../inputs/tensors.ts';

/** The shards of one job in ascending order, with all that their gradients are computed from. */
export interface Round extends Pick<
  GradientJob,
  'phase' | 'round' | 'shards' | 'shardDone' | 'table' | 'inBuckets' | 'takesSparse'
> {
  readonly samplePosition: number | undefined;
  /** The fewest subtrees of the summation tree that cover the shards. */
  readonly nodes: TreeNode[];
  /** Samples in each shard of the batch. */
  readonly sizes: readonly number[];
  /**
   * Whether the batch has the run's batch size. False for a short batch, and with Poisson sampling.
   */
  readonly isRegular: boolean;
  /** The part of each gradient and sum that is rounded. */
  readonly rounded: Rounded;
  /**
   * The networks that the coordinator updates while the worker waits for this round. None for a replica,
   * which does not wait.
   */
  readonly late: readonly string[];
  readonly fieldsOf: (shard: number) => FieldBytes[];
  readonly random: DeclaredInputs;
  /** Makes a shard's rows on the host: its samples, in the memory of `dataRows`, and its random inputs. */
  readonly readRows: (shard: number, dataRows?: DataRows) => ShardRows;
  /** Returns the next round, if that was handed out and its samples are at hand. */
  readonly findNext: () => Round | undefined;
}

/** A shard's samples and random inputs. `drawn` are those arrays that have to be freed. */
export interface ShardRows {
  readonly rows: Rows;
  readonly drawn: readonly Float32Array[];
}

/** A round whose inputs are made before its job has come. To be closed in any case. */
export interface PreparedRound {
  /** Begins the part of its first pass that does not depend on the `late` networks. */
  readonly beginEarly: () => void;
  /** False if it was made with tensors of weights that have been replaced since. */
  readonly isCurrent?: () => boolean;
  readonly close: () => void;
}

/** Computes and adds the gradients of one round. `Flat` is a gradient or a sum in its memory. */
export interface RoundDevice<Flat> {
  /** Computes a shard's gradient, rounded for `--wire`. The device keeps the loss and the metrics. */
  readonly gradient: (shard: number) => Flat | Promise<Flat>;
  /** Computes the sum of a subtree's shards in one pass, with the same bits. Undefined where it does not. */
  readonly sumAtOnce: (shards: readonly number[]) => Flat | undefined;
  /** Adds and rounds exactly as `sumInto` does. Neither argument may be used afterwards. */
  readonly add: (left: Flat, right: Flat) => Flat;
  /**
   * Computes a shard up to the first bucket of its gradient, which is to be added to `siblings` from
   * the last to the first. Undefined if the shard must be computed whole.
   */
  readonly beginBuckets: (shard: number, siblings: readonly Flat[]) => Buckets<Flat> | undefined;
}

/** A sum that is completed bucket by bucket. It must be closed, also after an error. */
export interface Buckets<Flat> {
  readonly sum: Flat;
  readonly order: readonly Bounds[];
  /** Completes the next range of `order`. */
  readonly computeNext: () => void;
  readonly close: () => void;
}
