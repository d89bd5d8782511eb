/** What a member gives to an all-reduce (`all-reduce.ts`). Types only. */
import type { Bounds, NodeSum, Rounded, TreeNode } from '@lockstep/shared';

/** The part of a round's sums that is still to be computed. */
export interface PendingBuckets {
  /** Ranges that cover the sums, in the order in which they become complete. */
  readonly order: readonly Bounds[];
  /** Completes the next of them. One call at a time. */
  readonly computeNext: () => Promise<void>;
}

/** How much of a member's exchange could overlap with its backward pass. */
export interface Overlap {
  /** The last shard's share of the time that the member computes. */
  readonly share: number;
  /** Whether copies to and from shared memory take no time from computing, as on a GPU. */
  readonly hidesCopies: boolean;
}

/**
 * A member's sums of one round, wherever it computed them. Copies may still be under way when a
 * method returns: see `copied`.
 */
export interface Sums {
  /** The node of the summation tree that each sum stands for. */
  readonly nodes: readonly TreeNode[];
  readonly length: number;
  readonly rounded: Rounded;
  /** Absent if the sums are complete. */
  readonly pending?: PendingBuckets | undefined;
  /** Absent if the member cannot compute this phase in buckets. */
  readonly overlap?: Overlap | undefined;
  /**
   * Returns a slice of a sum in the host's memory: a view if it is there already, or else a copy in
   * `buffer()`.
   */
  read(index: number, bounds: Bounds, buffer: () => Float32Array): Float32Array;
  /**
   * Adds the other members' slices to this member's, without changing theirs. Stores that slice of
   * the total, and copies it to `into`.
   */
  reduce(bounds: Bounds, others: readonly NodeSum[], into: Float32Array): void;
  /** Where `write` keeps a slice, if a message can be unpacked straight to there. */
  placeOf?(bounds: Bounds): Float32Array;
  /** Keeps a slice of the total that another member has added. */
  write(bounds: Bounds, total: Float32Array): void;
  /** Resolves when all copies that `read` and `reduce` have started so far are complete. */
  copied(): Promise<void>;
}
