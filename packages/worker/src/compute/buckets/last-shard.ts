/**
 * A round in buckets. A worker computes all shards but its last as ever. Of the last, each bucket is
 * added to their sums as soon as the backward pass has completed it, so that it can be sent.
 */
import { cover, shardsUnder, type Tensor } from '@lockstep/shared';
import type { BackwardPass, Uncut } from '@lockstep/tensorflow';
import type { BegunShard, ShardsToSum } from '../gradient-job.ts';
import { statsOf } from '../tensors.ts';

export interface SplitShards {
  /**
   * All shards but the last. Their nodes end with the `siblingCount` ones that the tree adds the
   * last shard to, the nearest last.
   */
  readonly earlier: ShardsToSum;
  readonly siblingCount: number;
  readonly last: ShardsToSum;
}

export function splitOffLast(all: ShardsToSum): SplitShards {
  const { shards, nodes, sizes } = all;
  const shard = shards.at(-1)!;
  const siblings = cover(shardsUnder(nodes.at(-1)!, sizes.length).slice(0, -1), sizes.length);
  return {
    earlier: { ...all, shards: shards.slice(0, -1), nodes: [...nodes.slice(0, -1), ...siblings] },
    siblingCount: siblings.length,
    last: { ...all, shards: [shard], nodes: [{ level: 0, index: shard }] },
  };
}

/**
 * Why a shard is computed whole after all. It has a `reason` if its phase cannot be cut. Without one,
 * none of its samples may have counted, which only the whole way handles.
 */
export type NotCut = Partial<Uncut>;

/**
 * Reads the loss of a backward pass that has begun. `read` downloads tensors, and `release` frees the
 * pass's inputs.
 */
export function beginShard(
  shard: number,
  pass: BackwardPass | Uncut,
  read: (tensors: readonly Tensor[]) => Float32Array[],
  release: () => void,
): BegunShard | NotCut {
  if ('reason' in pass) {
    release();
    return pass;
  }
  const { loss, metrics, order } = pass;
  const scalars = [loss, ...Object.values(metrics)];
  const waiting = [pass.first];
  const close = (): void => {
    for (const tensor of [...scalars, ...waiting]) tensor.dispose();
    pass.close();
    release();
  };
  try {
    const [[value], ...values] = read(scalars) as [Float32Array];
    const outcome = { shard, loss: value!, ...statsOf(Object.keys(metrics), values) };
    if (!Number.isNaN(value) && outcome.weight !== 0) {
      pass.confirm();
      return { outcome, order, next: () => waiting.pop() ?? pass.next(), close };
    }
  } catch (error) {
    close();
    throw error;
  }
  close();
  return {};
}
