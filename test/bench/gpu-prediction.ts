/**
 * Predicts a step on real GPUs from what was measured on the stand-in, and a model of an A100.
 * Pure.
 */
import { leastSharedSegmentBytes, segmentsOf } from '@lockstep/shared';
import type { Counts } from '../gpu/stand-in/stand-in.ts';

/**
 * Assumed of an A100 on PCIe 4: half of its 156 TFLOP/s in TF32, 85 % of its 1.55 TB/s, and what is
 * usual for a kernel and for its launch.
 */
export const a100 = {
  flopsPerSecond: 78e12,
  memoryBytesPerSecond: 1.3e12,
  kernelSeconds: 2e-6,
  /** The host's time in the driver, which the stand-in does not take. */
  launchSeconds: 4e-6,
  busBytesPerSecond: 20e9,
  /**
   * From a message between two processes of a host to the receiver's next instruction
   * (test/bench/README.md, `synchronisation`).
   */
  wakeSeconds: 0.25e-3,
} as const;

/** One step, for each worker. */
export interface StepCosts extends Counts {
  readonly workerSeconds: number;
  readonly coordinatorSeconds: number;
  /**
   * The part of it that workers of a star wait for: not what other threads do meanwhile, such as
   * reading the next batch.
   */
  readonly mainThreadSeconds: number;
  /** Predicted (`gpu-model.ts`): forward and backward passes. */
  readonly deviceSeconds: number;
}

/** What a step is made of, beside its costs. */
export interface Shape {
  readonly way: 'star' | 'replicas';
  readonly workers: number;
  /** Shards of the busiest worker. */
  readonly shards: number;
  readonly rounds: number;
  /** Of a step's gradients, each once. */
  readonly gradientBytes: number;
}

const passesSeconds = (passes: number, { gradientBytes }: Shape): number =>
  (passes * gradientBytes) / a100.memoryBytesPerSecond;

/**
 * All that the GPU computes in a step. Beside the passes, it goes through a gradient's bytes: 5.5
 * times to flush a shard's, 3 times to add it, and in a replica 10 times for the norm, Adam and the
 * copy into tensors.
 */
export function busySeconds(costs: StepCosts, shape: Shape): number {
  const { way, workers, shards } = shape;
  const ofReplica = way === 'star' ? 0 : 10 + (3 * (workers - 1)) / workers;
  return costs.deviceSeconds + passesSeconds(5.5 * shards + 3 * (shards - 1) + ofReplica, shape);
}

/**
 * The worker's host work and the GPU overlap. In a star, copies and the coordinator come before and
 * after, each with one thread. Replicas copy in both directions at once, but for a segment at
 * either end, and wait twice a round for a message; the coordinator works beside them.
 */
export function predictedSeconds(costs: StepCosts, shape: Shape): number {
  const working = Math.max(
    costs.workerSeconds + costs.launches * a100.launchSeconds,
    busySeconds(costs, shape),
  );
  const { uploadedBytes, downloadedBytes, mainThreadSeconds } = costs;
  if (shape.way === 'star')
    return working + (uploadedBytes + downloadedBytes) / a100.busBytesPerSecond + mainThreadSeconds;
  const { workers, rounds, gradientBytes } = shape;
  const segmentBytes =
    workers === 1
      ? 0
      : gradientBytes /
        workers /
        segmentsOf(gradientBytes / rounds / 4, workers, leastSharedSegmentBytes);
  const copies =
    (Math.max(uploadedBytes, downloadedBytes) + workers * segmentBytes) / a100.busBytesPerSecond;
  return Math.max(
    working + copies + (workers === 1 ? 0 : 2 * rounds * a100.wakeSeconds),
    mainThreadSeconds,
  );
}

/**
 * PyTorch's DDP under the same model, at its best: its host costs nothing, it accumulates gradients
 * in place, and its fused Adam takes 8 passes. Its ring over PCIe hides behind the backward pass,
 * two thirds of the time, except for the last of its buckets of 25 MB.
 */
export function ddpSeconds({ deviceSeconds }: StepCosts, shape: Shape): number {
  const { workers, rounds, gradientBytes } = shape;
  const ringSeconds = (bytes: number): number =>
    (2 * (workers - 1) * bytes) / workers / a100.busBytesPerSecond;
  const exposed = Math.max(
    ringSeconds(Math.min(gradientBytes, rounds * 25e6)),
    ringSeconds(gradientBytes) - (2 / 3) * deviceSeconds,
  );
  return deviceSeconds + exposed + passesSeconds(8, shape);
}
