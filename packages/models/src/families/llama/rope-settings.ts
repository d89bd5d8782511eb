/**
 * The settings of RoPE in a `config.json`: `rope_scaling`, or `rope_parameters` since transformers 5.
 */
import { portableLog } from '@lockstep/shared';
import type { Json } from './architectures.ts';
import { readerOf, type Refuse } from './settings-reader.ts';

/**
 * How the frequencies of RoPE are stretched for a longer context than that of pretraining
 * (`originalMaxPositions`).
 */
export type RopeScaling =
  | { readonly type: 'linear'; readonly factor: number }
  | {
      readonly type: 'llama3';
      readonly factor: number;
      readonly lowFrequencyFactor: number;
      readonly highFrequencyFactor: number;
      readonly originalMaxPositions: number;
    }
  | {
      readonly type: 'yarn';
      readonly factor: number;
      readonly originalMaxPositions: number;
      readonly betaFast: number;
      readonly betaSlow: number;
      readonly attentionFactor: number;
    }
  | {
      readonly type: 'longrope';
      /** The ratio of the longest context to the original one. */
      readonly factor: number;
      readonly originalMaxPositions: number;
      /**
       * The divisors of each pair's frequency, in texts up to `originalMaxPositions` and in longer
       * ones. Only exports use the latter.
       */
      readonly shortFactors: readonly number[];
      readonly longFactors: readonly number[];
      readonly attentionFactor: number;
    };

interface Sizes {
  readonly maxPositions: number;
  readonly rotarySize: number;
}

/** Returns YaRN's factor for queries and keys, if its settings name no other. */
export function yarnAttentionFactor(factor: number, weight = 1): number {
  return factor > 1 ? 0.1 * weight * portableLog(factor) + 1 : 1;
}

export function ropeScalingOf(rope: Json, sizes: Sizes, refuse: Refuse): RopeScaling | undefined {
  const type = rope['rope_type'] ?? rope['type'] ?? 'default';
  const { whole, positive } = readerOf(rope, refuse);
  const refuseSetting = (name: string): never =>
    refuse(
      `scales RoPE with ${name} ${JSON.stringify(rope[name])}, which is not implemented. Give --init-from another model`,
    );
  if (type === 'default') return undefined;
  if (type === 'linear') return { type, factor: positive('factor') };
  const originalMaxPositions = whole('original_max_position_embeddings', sizes.maxPositions);
  if (type === 'llama3') {
    const lowFrequencyFactor = positive('low_freq_factor');
    const highFrequencyFactor = positive('high_freq_factor');
    return {
      type,
      factor: positive('factor'),
      lowFrequencyFactor,
      highFrequencyFactor,
      originalMaxPositions,
    };
  }
  // The first files of Phi-3 call LongRoPE 'su' or 'yarn'.
  if (type === 'longrope' || ((type === 'su' || type === 'yarn') && 'short_factor' in rope))
    return longRopeOf(rope, originalMaxPositions, sizes, refuse);
  if (type !== 'yarn') return refuseSetting('rope_type' in rope ? 'rope_type' : 'type');
  if (rope['truncate'] === false) refuseSetting('truncate');
  const factor = positive('factor', sizes.maxPositions / originalMaxPositions);
  const defaults =
    rope['mscale'] && rope['mscale_all_dim']
      ? yarnAttentionFactor(factor, positive('mscale')) /
        yarnAttentionFactor(factor, positive('mscale_all_dim'))
      : yarnAttentionFactor(factor);
  const betaFast = positive('beta_fast', 32);
  const betaSlow = positive('beta_slow', 1);
  return {
    type,
    factor,
    originalMaxPositions,
    betaFast,
    betaSlow,
    attentionFactor: positive('attention_factor', defaults),
  };
}

/** LongRoPE (Ding et al. 2024). */
function longRopeOf(
  rope: Json,
  originalMaxPositions: number,
  { maxPositions, rotarySize }: Sizes,
  refuse: Refuse,
): RopeScaling {
  const factors = (name: string): readonly number[] => {
    const list: unknown = rope[name];
    if (
      Array.isArray(list) &&
      list.length === rotarySize / 2 &&
      list.every((each) => typeof each === 'number' && each > 0)
    )
      return list;
    return refuse(
      `scales RoPE by LongRoPE, and its ${name} is not a list of ${rotarySize / 2} numbers above 0`,
    );
  };
  const { positive } = readerOf(rope, refuse);
  const factor = maxPositions / originalMaxPositions;
  const stated = positive('factor', factor);
  const defaults =
    stated > 1 ? Math.sqrt(1 + portableLog(stated) / portableLog(originalMaxPositions)) : 1;
  const shortFactors = factors('short_factor');
  const longFactors = factors('long_factor');
  return {
    type: 'longrope',
    factor,
    originalMaxPositions,
    shortFactors,
    longFactors,
    attentionFactor: positive('attention_factor', defaults),
  };
}
