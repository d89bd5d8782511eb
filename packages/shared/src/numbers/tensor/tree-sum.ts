/**
 * Sums the shards' gradients of one round in the tree (`tree.ts`), as they arrive.
 *
 * The tree alone decides which flats are added to each other, not the order of arrival. IEEE
 * addition is commutative bit for bit (except for a NaN's payload, and no NaN is ever applied), so
 * a new flat is added to all siblings that have arrived, up the tree, in one pass over memory.
 *
 * A sum overwrites one of its parts. With shared memory that part may be in a worker's memory: call
 * `detach` before the worker writes there again.
 */
import type { Chunked } from '../chunked.ts';
import { copyWith, oneThread } from '../share.ts';
import { notRounded } from '../wire-format.ts';
import type { FlatPool } from './flat-pool.ts';
import { sumInParts } from './sum.ts';
import { childrenOf, isNode, nodeKey, rootOf, shardsUnder, type TreeNode } from './tree.ts';

export type TreeSum = ReturnType<typeof createTreeSum>;

export interface NodeSum {
  readonly node: TreeNode;
  readonly flat: Float32Array;
}

/**
 * Creates an empty sum of `shardCount` gradients of one length. Arrays of the pool return to it
 * after they were added; at most ceil(shardCount / 2) are held. Every sum is rounded as `rounded`
 * says, as the arrays must be already.
 */
export function createTreeSum(
  shardCount: number,
  pool: FlatPool,
  rounded = notRounded,
  threads = oneThread,
) {
  const root = rootOf(shardCount);
  const covered = new Uint8Array(shardCount);
  /** Sums of gradients that wait for their sibling in the summation tree, by node. */
  const waiting = new Map<string, NodeSum>();

  const claim = (node: TreeNode): void => {
    if (!isNode(node, shardCount))
      throw new Error(
        `There is no node ${nodeKey(node)} in the summation tree of ${shardCount} shards`,
      );
    for (const shard of shardsUnder(node, shardCount)) {
      if (covered[shard] === 1)
        throw new Error(
          `Node ${nodeKey(node)} of the summation tree: the gradient of shard ${shard} has been added already`,
        );
    }
    for (const shard of shardsUnder(node, shardCount)) covered[shard] = 1;
  };

  /**
   * Adds a gradient and its siblings in the summation tree, nearest first. The sum replaces the
   * nearest sibling.
   */
  function* sumOf(flat: Float32Array, siblings: readonly Float32Array[]): Chunked<Float32Array> {
    const [nearest, ...others] = siblings;
    if (nearest === undefined) return flat;
    yield* sumInParts(nearest, [nearest, flat, ...others], rounded, threads);
    for (const added of [flat, ...others]) pool.give(added);
    return nearest;
  }

  return {
    /**
     * Adds the gradient of all shards under `node`, in any order of nodes. Throws for a shard that
     * is in the sum already. The array may be overwritten until `detach` is called, or the total
     * has been used.
     */
    *add(node: TreeNode, flat: Float32Array): Chunked<void> {
      claim(node);
      const siblings: Float32Array[] = [];
      let at = node;
      while (at.level < root.level) {
        const parent = { level: at.level + 1, index: Math.floor(at.index / 2) };
        const sibling = childrenOf(parent, shardCount).find(({ index }) => index !== at.index);
        if (sibling !== undefined) {
          const other = waiting.get(nodeKey(sibling));
          if (other === undefined) break;
          waiting.delete(nodeKey(sibling));
          siblings.push(other.flat);
        }
        at = parent;
      }
      waiting.set(nodeKey(at), { node: at, flat: yield* sumOf(flat, siblings) });
    },
    /**
     * Copies every partial sum of gradients that lies elsewhere, such as in a worker's memory, into
     * the pool's memory.
     */
    *detach(): Chunked<void> {
      for (const [name, { node, flat }] of waiting) {
        if (pool.lends(flat)) continue;
        waiting.set(name, { node, flat: yield* copyWith(threads, flat, pool.take(flat.length)) });
      }
    },
    /**
     * The sum of all shards' gradients; undefined while shards are missing. Do not write to it: it
     * may be the pool's.
     */
    total: (): Float32Array | undefined => waiting.get(nodeKey(root))?.flat,
    /** The sums of gradients so far, in shard order: those of the largest complete subtrees. */
    sums: (): readonly NodeSum[] =>
      [...waiting.values()].toSorted((a, b) => firstShard(a.node) - firstShard(b.node)),
  };
}

function firstShard({ level, index }: TreeNode): number {
  return index * 2 ** level;
}
