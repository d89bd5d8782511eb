/** Downloads the sums and the losses of a round from a GPU, with as few waits as possible. */
import type { Tensor } from '@lockstep/shared';
import type { Gpu } from '@lockstep/tensorflow';
import type { Device } from '../gpu/device.ts';
import type { GradientAnswer, SumMemory } from '../gradient-job.ts';
import { readOutcome } from './outcomes.ts';

export interface Losses {
  readonly shards: readonly number[];
  /** Their elements are each shard's loss, followed by its metrics. */
  readonly tensors: Tensor[];
  /** The number of elements of each shard. */
  readonly counts: number[];
  metricNames: readonly string[];
  /** Whether all of them are float32 tensors on the GPU, as those of stages and of zero-copy passes are. */
  areOnGpu: boolean;
}

type Results = Pick<GradientAnswer, 'flats' | 'outcomes'>;

/**
 * Downloads sums and losses. If `memory` provides shared memory, the GPU copies straight into it.
 * Otherwise TensorFlow downloads everything in one call, since each of its transfers blocks the
 * host.
 */
export function downloadResults(
  { accelerator, memory: inputMemory }: Device,
  sums: readonly Tensor[],
  { shards, tensors, counts, metricNames, areOnGpu }: Losses,
  memory?: SumMemory,
): Results {
  const starts = startsOf(counts);
  const withOutcomes = (flats: Float32Array[], values: Float32Array | number[]): Results => ({
    flats,
    outcomes: shards.map((shard, at) =>
      readOutcome(shard, metricNames, values.slice(starts[at], starts[at + 1])),
    ),
  });
  const gpu = inputMemory.gpu();
  const offered = sums.map(({ size }, index) => gpu && memory?.(index, size));
  if (gpu === undefined || !offered.every((flat) => flat !== undefined)) {
    const arrays = accelerator.download([...sums, ...tensors]);
    return withOutcomes(arrays.splice(0, sums.length), join(arrays));
  }
  sums.map(gpu.flatOf).forEach((sum, index) => gpu.download(offered[index]!, sum));
  const values = areOnGpu ? queueDownloads(gpu, tensors) : join(accelerator.download(tensors));
  gpu.wait();
  return withOutcomes(offered, values);
}

const join = (arrays: readonly Float32Array[]): number[] => arrays.flatMap((each) => [...each]);

/** Where each of these lengths begins, and then where the last ends. */
function startsOf(counts: readonly number[]): number[] {
  let end = 0;
  return [0, ...counts.map((count) => (end += count))];
}

/**
 * Queues downloads of these tensors, and returns the pinned buffer that will hold them one after the
 * other.
 */
function queueDownloads(gpu: Gpu, tensors: readonly Tensor[]): Float32Array {
  const starts = startsOf(tensors.map(({ size }) => size));
  const pinned = gpu.staging('losses')(starts.at(-1)!);
  tensors
    .map(gpu.flatOf)
    .forEach((flat, at) => gpu.download(pinned.subarray(starts[at], starts[at + 1]), flat));
  return pinned;
}

/** Whether a sum may contain the NaN gradient of a shard whose samples are all masked out. */
export const isSpoilt = ({ flats, outcomes }: Results): boolean =>
  outcomes.some(
    ({ loss, weight }) =>
      Number.isNaN(loss) || (weight === 0 && flats.some((flat) => flat.some(Number.isNaN))),
  );
