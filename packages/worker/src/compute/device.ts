/** Holds a worker's memory on its GPU for the rounds of one run. */
import type { Recipe, Tf } from '@lockstep/shared';
import type { Accelerator, CombinedCalls, Gpu } from '@lockstep/tensorflow';
import { createDeviceNoise, type DeviceNoise } from './device-noise.ts';
import { createInputMemory, type InputMemory } from './input-memory.ts';

/**
 * All that a round computes, as one graph. `metrics`: the names of the values that follow each
 * shard's loss.
 */
export type CombinedRound = CombinedCalls & { readonly metrics: readonly string[] };

export interface Device {
  readonly accelerator: Accelerator;
  readonly memory: InputMemory;
  readonly noise: DeviceNoise;
  /** The graphs of rounds by a key. `set` returns the graph, and may close all earlier ones. */
  readonly combined: {
    readonly get: (key: string) => CombinedRound | undefined;
    readonly set: (key: string, round: CombinedRound) => CombinedRound;
  };
  /** Begins to use Lockstep's own kernels, which have been checked. `warn` tells people. */
  readonly use: (gpu: Gpu, warn: (sentence: string) => void) => void;
  /** Tells people something about those kernels, once they are used. */
  readonly warn: (sentence: string) => void;
  readonly close: () => void;
}

/** Most graphs of rounds that are kept. A worker gets other shards when workers come and go. */
const mostRounds = 32;

export function createDevice(
  tf: Tf,
  accelerator: Accelerator,
  recipe: Recipe,
  arithmetic: number,
): Device {
  const memory = createInputMemory(tf);
  const noise = createDeviceNoise(tf, accelerator, memory, recipe, arithmetic);
  const rounds = new Map<string, CombinedRound>();
  let warn: Device['warn'] | undefined;
  const forgetRounds = (): void => {
    for (const { close } of rounds.values()) close();
    rounds.clear();
  };
  return {
    accelerator,
    memory,
    noise,
    combined: {
      get: (key) => rounds.get(key),
      set(key, round) {
        if (rounds.size === mostRounds) forgetRounds();
        rounds.set(key, round);
        return round;
      },
    },
    use(gpu, given) {
      memory.use(gpu);
      warn = given;
    },
    warn: (sentence) => warn?.(sentence),
    close() {
      forgetRounds();
      noise.close();
      memory.close();
    },
  };
}
