/** A job of gradients, and its answer (`round/round.ts`). Types only. */
import type { RoundAhead, Rounded, ShardOutcome, Tensor, TreeNode, Work } from '@lockstep/shared';
import type { CopiedBytes } from '@lockstep/tensorflow';
import type { SampleTable } from '../core/events.ts';
import type { Overlap, PendingBuckets } from '../mesh/sums.ts';

export interface ShardsJob {
  readonly shards: readonly number[];
  /** Samples of these shards as bytes, in shard order (`sampleBlocks`); empty if none are read. */
  readonly samples: Uint8Array;
  /** Indices of the shards that `samples` contains, if it contains more than those in `shards`. */
  readonly sampled?: readonly number[];
  readonly shardDone?: (() => void) | undefined;
}

export interface GradientJob
  extends ShardsJob, Pick<Work, 'phase' | 'round' | 'samplePosition' | 'batchSize' | 'poisson'> {
  /** Has the samples, if the job has a `samplePosition`. */
  readonly table?: SampleTable | undefined;
  /** The round that is handed out after this one, with the same shards. */
  readonly next?: RoundAhead | undefined;
  /** Whether the answer may come before the last shard's backward pass, which is then `pending`. */
  readonly inBuckets?: boolean | undefined;
  /** Whether the answer's sums may be sparse. Not together with `inBuckets`. */
  readonly takesSparse?: boolean | undefined;
}

/**
 * Provides the buffer for the answer's sum at this index, in the place where it is needed next,
 * which saves a copy. Backends that allocate their own arrays do not call it.
 */
export type SumMemory = (sum: number, length: number) => Float32Array | undefined;

export interface GradientAnswer {
  /**
   * The fewest nodes of the summation tree that cover the shards, one for each sum in `flats`, in
   * shard order.
   */
  readonly nodes: TreeNode[];
  /**
   * Sums of gradients and batch statistics, already weighted by n_shard / n_batch or the outcomes'
   * weights. A sparse one is packed (`packGradient`). The caller frees them.
   */
  readonly flats: Float32Array[];
  /** Mean loss and metrics of each shard, unweighted, in ascending shard order. */
  readonly outcomes: ShardOutcome[];
  /**
   * Bytes copied to and from the device for these shards, weights included; absent where the
   * backend computes in the host's memory.
   */
  readonly copied?: Readonly<CopiedBytes> | undefined;
  /** The time spent on compiling since the last answer, if any. It says nothing of a worker's speed. */
  readonly compileSeconds?: number | undefined;
  /** The buckets of the sums that are not computed yet. The caller must close this. */
  readonly pending?: (PendingBuckets & { readonly close: () => void }) | undefined;
  readonly overlap?: Overlap | undefined;
}

export type Costs = Pick<GradientAnswer, 'copied' | 'compileSeconds'>;

/** A `GradientAnswer` whose sums stay on the GPU. The caller disposes them. */
export interface KeptAnswer extends Omit<GradientAnswer, 'flats'> {
  readonly tensors: Tensor[];
  readonly rounded: Rounded;
}
