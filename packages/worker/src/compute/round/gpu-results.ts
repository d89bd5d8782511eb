/** Downloads the sums and the losses of a round from a GPU, with as few waits as possible. */
import { joinRows, startsOf, type Tensor } from '@lockstep/shared';
import type { Gpu } from '@lockstep/tensorflow';
import type { Device } from '../gpu/device.ts';
import type { GradientAnswer, SumMemory } from '../gradient-job.ts';
import { readLossAndStats } from '../inputs/tensors.ts';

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
  const withOutcomes = (flats: Float32Array[], values: Float32Array): Results => ({
    flats,
    outcomes: shards.map((shard, at) => ({
      shard,
      ...readLossAndStats(metricNames, values.subarray(starts[at], starts[at]! + counts[at]!)),
    })),
  });
  const gpu = inputMemory.gpu();
  const offered = sums.map(({ size }, index) => gpu && memory?.(index, size));
  if (gpu === undefined || !offered.every((flat) => flat !== undefined)) {
    const arrays = accelerator.download([...sums, ...tensors]);
    return withOutcomes(arrays.splice(0, sums.length), joinRows(arrays));
  }
  sums.map(gpu.flatOf).forEach((sum, index) => gpu.download(offered[index]!, sum));
  const values = areOnGpu ? queueDownloads(gpu, tensors) : joinRows(accelerator.download(tensors));
  gpu.wait();
  return withOutcomes(offered, values);
}

/**
 * Queues downloads of these tensors, and returns the pinned buffer that will hold them one after the
 * other.
 */
function queueDownloads(gpu: Gpu, tensors: readonly Tensor[]): Float32Array {
  const pinned = gpu.staging('losses')(tensors.reduce((sum, { size }) => sum + size, 0));
  let end = 0;
  for (const flat of tensors.map(gpu.flatOf))
    gpu.download(pinned.subarray(end, (end += flat.length)), flat);
  return pinned;
}

/** Whether a sum may contain the NaN gradient of a shard whose samples are all masked out. */
export const isSpoilt = ({ flats, outcomes }: Results): boolean =>
  outcomes.some(
    ({ loss, weight }) =>
      Number.isNaN(loss) || (weight === 0 && flats.some((flat) => flat.some(Number.isNaN))),
  );
