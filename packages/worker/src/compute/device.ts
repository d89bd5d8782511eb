/** Holds a worker's memory on its GPU for the rounds of one run. */
import type { Recipe, Tf } from '@lockstep/shared';
import type { Accelerator, CombinedCalls } from '@lockstep/tensorflow';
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
  /** Returns the graph of this key, which `combine` makes the first time. */
  readonly roundFor: (key: string, combine: () => Promise<CombinedRound>) => Promise<CombinedRound>;
  readonly close: () => void;
}

/** Most graphs of rounds that are kept. A replica gets other shards when workers come and go. */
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
  const forgetRounds = (): void => {
    for (const { close } of rounds.values()) close();
    rounds.clear();
  };
  return {
    accelerator,
    memory,
    noise,
    async roundFor(key, combine) {
      if (rounds.has(key)) return rounds.get(key)!;
      if (rounds.size === mostRounds) forgetRounds();
      const round = await combine();
      rounds.set(key, round);
      return round;
    },
    close() {
      forgetRounds();
      noise.close();
      memory.close();
    },
  };
}
