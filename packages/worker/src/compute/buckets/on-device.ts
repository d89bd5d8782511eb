/**
 * A round in buckets (`last-shard.ts`) on a GPU. The next piece of the backward pass is launched
 * before a bucket is handed on, so the GPU computes while that bucket is copied.
 */
import { type Bounds, roundedInSlice, type Tensor } from '@lockstep/shared';
import { sliceOnDevice } from '@lockstep/tensorflow';
import type { ComputeContext } from '../compute-context.ts';
import { openRound } from '../device-round.ts';
import { keepOnDevice } from '../device-sums.ts';
import type { Device } from '../device.ts';
import type { BegunShard, KeptAnswer, ShardsToSum } from '../gradient-job.ts';
import { beginShard, type NotCut, splitOffLast } from './last-shard.ts';

type Kept = Pick<KeptAnswer, 'tensors' | 'outcomes' | 'pending'>;

export async function sumInBucketsOnDevice(
  device: Device,
  context: ComputeContext,
  notCut: (why: NotCut) => void,
  all: ShardsToSum,
): Promise<Kept> {
  const { earlier, siblingCount, last } = splitOffLast(all);
  const { tensors, outcomes }: Kept =
    earlier.shards.length === 0
      ? { tensors: [], outcomes: [] }
      : await keepOnDevice(device, context, earlier);
  // The total is made in the memory of the farthest sibling.
  const nearer = tensors.splice(all.nodes.length).toReversed();
  const gpu = device.memory.gpu()!;
  /** Adds a range of the last shard's gradient to the sum, and disposes it. */
  const addTo = (range: Bounds, gradient: Tensor, meanwhile?: () => void): void => {
    [...nearer, tensors.at(-1)!].map(gpu.flatOf).reduce((addend, flat) => {
      const sibling = sliceOnDevice(flat, range.start, range.end);
      gpu.add(sibling, sibling, addend);
      gpu.round(sibling, sibling, roundedInSlice(range, all.rounded));
      return sibling;
    }, gpu.flatOf(gradient));
    try {
      meanwhile?.();
    } finally {
      gpu.wait();
      gradient.dispose();
    }
  };
  let shard: BegunShard | NotCut = {};
  /** The bucket that the GPU is computing. */
  let launched: Tensor | undefined;
  const close = (): void => {
    if ('close' in shard) shard.close();
    context.backend.tf.dispose([...nearer, launched]);
  };
  try {
    shard = beginOnDevice(device, last, context);
    if (!('order' in shard)) {
      notCut(shard);
      const whole = await keepOnDevice(device, context, last);
      const [gradient] = whole.tensors as [Tensor];
      if (siblingCount === 0) tensors.push(gradient);
      else addTo({ start: 0, end: gradient.size }, gradient);
      close();
      return { tensors, outcomes: [...outcomes, ...whole.outcomes] };
    }
    const { order, next, outcome } = shard;
    // Zeros, to which adding changes no bit: a shard's gradient has no negative zero.
    if (siblingCount === 0)
      tensors.push(gpu.allocate(Math.max(...order.map(({ end }) => end))).tensor);
    const waiting = [...order];
    const launch = (): Tensor => {
      const gradient = next();
      try {
        return device.accelerator.sum({ gradient }, roundedInSlice(waiting[0]!, all.rounded));
      } finally {
        gradient.dispose();
      }
    };
    launched = launch();
    const computeNext = async (): Promise<void> => {
      // The sum is queued behind the uploads of earlier buckets, which run while the host launches.
      addTo(waiting.shift()!, launched!, () => {
        launched = waiting.length > 0 ? launch() : undefined;
      });
      if (launched === undefined) all.shardDone?.();
    };
    return { tensors, outcomes: [...outcomes, outcome], pending: { order, computeNext, close } };
  } catch (error) {
    close();
    context.backend.tf.dispose(tensors);
    throw error;
  }
}

function beginOnDevice(
  device: Device,
  last: ShardsToSum,
  context: ComputeContext,
): BegunShard | NotCut {
  const [shard] = last.shards as [number];
  const { beginBackward, close } = openRound(device, context, last);
  try {
    device.memory.wait();
    return beginShard(shard, beginBackward(shard), device.accelerator.download, close);
  } catch (error) {
    close();
    throw error;
  }
}
