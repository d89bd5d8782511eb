/** Predicts a step on real GPUs from what was measured on the stand-in, and a model of an A100. Pure. */
import type { Counts } from '../gpu/stand-in/stand-in.ts';

/** Assumed of an A100 on PCIe 4: half of its 156 TFLOP/s in TF32, 85 % of its 1.55 TB/s, and what is usual for a kernel and for its launch. */
export const a100 = {
  flopsPerSecond: 78e12,
  memoryBytesPerSecond: 1.3e12,
  kernelSeconds: 2e-6,
  /** The host's time in the driver, which the stand-in does not take. */
  launchSeconds: 4e-6,
  busBytesPerSecond: 20e9,
} as const;

/** One step, for each worker. */
export interface StepCosts extends Counts {
  readonly workerSeconds: number;
  readonly coordinatorSeconds: number;
  /** The part of it that workers wait for: not what other threads do meanwhile, such as reading the next batch. */
  readonly mainThreadSeconds: number;
  /** Predicted (`gpu-model.ts`). */
  readonly deviceSeconds: number;
}

/** The worker's host work and the GPU overlap; copies and the coordinator come before and after, each with one thread. */
export function predictedSeconds(costs: StepCosts): number {
  const host = costs.workerSeconds + costs.launches * a100.launchSeconds;
  const copies = (costs.uploadedBytes + costs.downloadedBytes) / a100.busBytesPerSecond;
  return Math.max(host, costs.deviceSeconds) + copies + costs.mainThreadSeconds;
}
