/** The model of an A100 that the timed stand-in plays, and PyTorch's DDP under it. Pure. */
import type { Manifests, ShardOutcome } from '@lockstep/shared';

/**
 * Assumed of an A100 on PCIe 4: half of its 156 TFLOP/s in TF32, 85 % of its 1.55 TB/s, and what is
 * usual for a kernel and for its launch.
 */
export const a100 = {
  flopsPerSecond: 78e12,
  memoryBytesPerSecond: 1.3e12,
  kernelSeconds: 2e-6,
  /** The host's time in the driver. */
  launchSeconds: 4e-6,
  busBytesPerSecond: 20e9,
} as const;

/** What a step is made of, as `gpu-model.ts` finds it. */
export interface Modelled {
  /** Predicted for the forward and backward passes of one shard of each round. */
  readonly seconds: number;
  readonly rounds: number;
  /** Of a step's gradients, each once. */
  readonly gradientBytes: number;
  readonly manifests: Manifests;
  /** The length of each phase's gradient, and the losses that a shard has on the stand-in. */
  readonly phases: readonly { readonly length: number; readonly outcome: ShardOutcome }[];
}

/**
 * PyTorch's DDP under the same model, at its best: its host costs nothing, it accumulates gradients
 * in place, and its fused Adam goes 8 times through a gradient's bytes. Its ring over PCIe hides
 * behind the backward pass, two thirds of `passesSeconds`, except for the last of its buckets of
 * 25 MB.
 */
export function ddpSeconds(
  passesSeconds: number,
  workers: number,
  { rounds, gradientBytes }: Modelled,
): number {
  const ringSeconds = (bytes: number): number =>
    (2 * (workers - 1) * bytes) / workers / a100.busBytesPerSecond;
  const exposed = Math.max(
    ringSeconds(Math.min(gradientBytes, rounds * 25e6)),
    ringSeconds(gradientBytes) - (2 / 3) * passesSeconds,
  );
  return passesSeconds + exposed + (8 * gradientBytes) / a100.memoryBytesPerSecond;
}
