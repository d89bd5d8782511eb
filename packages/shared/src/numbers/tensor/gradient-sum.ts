/**
 * Sums a round's gradients, of which some or all may be sparse. Dense ones are added as they arrive
 * (`tree-sum.ts`). Sparse ones wait for the last answer, since their sum stays sparse only if all are.
 */
import type { Chunked } from '../chunked.ts';
import type { Threads } from '../share.ts';
import type { Rounded } from '../wire-format.ts';
import type { FlatPool } from './flat-pool.ts';
import { free } from './free.ts';
import {
  addSparse,
  emptySparse,
  type Gradient,
  isSparse,
  type SparseFlat,
  writeDense,
} from './sparse-flat.ts';
import { createTreeSum } from './tree-sum.ts';
import { foldSums, type TreeNode } from './tree.ts';

/** The arguments are those of `createTreeSum`. */
export function createGradientSum(
  shardCount: number,
  pool: FlatPool,
  rounded?: Rounded,
  threads?: Threads,
) {
  const dense = createTreeSum(shardCount, pool, rounded, threads);
  const waiting: { readonly node: TreeNode; readonly flat: SparseFlat }[] = [];
  return {
    /** As `TreeSum.add`. A gradient may be sparse only if sums are not rounded. */
    *add(node: TreeNode, gradient: Gradient): Chunked<void> {
      if (!isSparse(gradient)) return yield* dense.add(node, gradient);
      // The gradient may lie in a worker's memory, or take up one of the pool's long arrays.
      const copy = emptySparse(gradient.ranges, gradient.length);
      copy.values.set(gradient.values);
      pool.give(gradient.packed);
      waiting.push({ node, flat: copy });
    },
    detach: dense.detach,
    /** Completes the sum. To be called once, after all shards have been added. */
    *total(): Chunked<Gradient> {
      if (dense.sums().length === 0) return foldSums(waiting, shardCount, addSparse);
      for (const { node, flat } of waiting) {
        yield* dense.add(node, writeDense(pool.take(flat.length), flat));
        free(flat.packed);
      }
      return dense.total()!;
    },
  };
}
