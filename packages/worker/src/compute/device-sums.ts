/**
 * What becomes of the sums of a round on a GPU: a star downloads them, and a replica keeps them.
 */
import { free, type ShardOutcome, type Tf } from '@lockstep/shared';
import type { CallResults, LateInputs } from '@lockstep/tensorflow';
import type { ComputeContext } from './compute-context.ts';
import { type DeviceRound, openRound, type RoundResults } from './device-round.ts';
import type { CombinedRound, Device } from './device.ts';
import type { KeptAnswer, ShardsToSum, SumMemory, Sums } from './gradient-job.ts';
import { statsOf } from './tensors.ts';

/**
 * Downloads the results of a round: straight into the coordinator's view, where `memory` offers
 * that. Undefined if a shard may have had no sample that counts, and its gradient of NaN has spoilt
 * a sum: only the host can tell, shard by shard.
 */
export function downloadSums(
  device: Device,
  shards: readonly number[],
  { metrics, ...results }: RoundResults,
  memory: SumMemory | undefined,
): Sums | undefined {
  const { flats, values } = downloadShared(device, results, memory) ?? downloadAll(device, results);
  const outcomes = outcomesOf(shards, metrics, values);
  const isSpoilt = ({ loss, weight }: ShardOutcome): boolean =>
    Number.isNaN(loss) || (weight === 0 && flats.some((flat) => flat.some(Number.isNaN)));
  if (!outcomes.some(isSpoilt)) return { flats, outcomes };
  flats.forEach(free);
  return undefined;
}

interface Downloaded {
  readonly flats: Float32Array[];
  /** The elements of all tensors that are `read`. */
  readonly values: readonly number[];
}

/** Together, since the host waits for each of TensorFlow's downloads. */
function downloadAll({ accelerator }: Device, { kept, read }: CallResults): Downloaded {
  const arrays = accelerator.download([...kept, ...read]);
  return { flats: arrays.splice(0, kept.length), values: arrays.flatMap((each) => [...each]) };
}

/** By the GPU's own copies. Undefined if it makes none, or memory is not shared. */
function downloadShared(
  device: Device,
  { kept, read }: CallResults,
  memory?: SumMemory,
): Downloaded | undefined {
  const gpu = device.memory.gpu();
  if (gpu === undefined) return undefined;
  const flats = kept.map(({ size }, index) => memory?.(index, size));
  if (!flats.every((flat) => flat !== undefined)) return undefined;
  kept.map(gpu.flatOf).forEach((sum, index) => gpu.download(flats[index]!, sum));
  const [joined, ...others] = read;
  if (others.length > 0) {
    const { values } = downloadAll(device, { kept: [], read });
    gpu.wait();
    return { flats, values };
  }
  const pinned = gpu.staging('losses')(joined!.size).subarray(0, joined!.size);
  gpu.download(pinned, gpu.flatOf(joined!));
  gpu.wait();
  return { flats, values: [...pinned] };
}

/**
 * Makes all calls of a round one graph, which pays for a small model whose worker has the same
 * shards in round after round.
 */
export async function combineRound(
  { accelerator }: Device,
  { inputs, makeCalls }: DeviceRound,
  late?: LateInputs,
): Promise<CombinedRound> {
  let traced: Promise<RoundResults> | undefined;
  const combined = await accelerator.combine!(inputs, () => (traced = makeCalls()), late);
  return { ...combined, metrics: (await traced!).metrics };
}

/**
 * Computes and sums shards on the device, and downloads only their losses. The caller disposes the
 * sums.
 */
export async function keepOnDevice(
  device: Device,
  context: ComputeContext,
  all: ShardsToSum,
): Promise<Pick<KeptAnswer, 'tensors' | 'outcomes'>> {
  const { phase, shards, shardDone } = all;
  const round = openRound(device, context, all);
  const outcomesIn = ({ read, metrics }: RoundResults): ShardOutcome[] =>
    outcomesOf(shards, metrics, downloadShared(device, { kept: [], read })!.values);
  try {
    device.memory.wait();
    if (!round.isSmall || device.accelerator.combine === undefined || shardDone !== undefined) {
      const results = await round.makeCalls();
      return { outcomes: outcomesIn(results), tensors: results.kept.map((sum) => sum.clone()) };
    }
    const key = `${phase} ${shards.join()}`;
    const { begin, metrics } =
      device.combined.get(key) ?? device.combined.set(key, await combineRound(device, round));
    const { launch, close } = begin(round.inputs);
    try {
      const { kept, read } = launch();
      const outcomes = outcomesIn({ kept, read, metrics });
      read[0]!.dispose();
      return { tensors: [...kept], outcomes };
    } finally {
      close();
    }
  } finally {
    round.close();
  }
}

/**
 * Splits downloaded numbers into the outcome of each shard. `values`: of each shard, its loss and
 * then the metrics of these names.
 */
function outcomesOf(
  shards: readonly number[],
  names: readonly string[],
  values: readonly number[],
): ShardOutcome[] {
  const count = 1 + names.length;
  return shards.map((shard, index) => {
    const [loss, ...metrics] = values.slice(index * count, (index + 1) * count);
    const stats = statsOf(
      names,
      metrics.map((value) => [value]),
    );
    return { shard, loss: stats.weight === 0 ? 0 : loss!, ...stats };
  });
}

/** Reads back the normals that the device makes of these uniform numbers. */
export function normalsFromDevice(
  tf: Tf,
  { accelerator, noise }: Device,
  uniforms: Float32Array,
): Float32Array {
  const normals = tf.tidy(() => noise.normalsOf(tf.tensor1d(uniforms)));
  const [values] = accelerator.download([normals]);
  normals.dispose();
  return values!;
}
