/**
 * Rotary position embeddings (Su et al. 2021), with the pairs of transformers: element i of a head
 * turns with element i + rotarySize / 2.
 */
import { portableCosSin, portableLog, portablePow, type Tensor, type Tf } from '@lockstep/shared';
import type { LlamaConfig, Positions } from './config.ts';

/** The angle by which each pair of a head turns from one position to the next. */
export function ropeFrequencies({ rotarySize, ropeTheta, ropeScaling }: Positions): number[] {
  return Array.from({ length: rotarySize / 2 }, (_, pair) => {
    const frequency = portablePow(ropeTheta, (-2 * pair) / rotarySize);
    if (ropeScaling === undefined) return frequency;
    if (ropeScaling.type === 'longrope') return frequency / ropeScaling.shortFactors[pair]!;
    // Fast pairs keep their frequency, slow ones are stretched by the factor, and those between are
    // mixed.
    const mixed = (kept: number): number => frequency * (kept + (1 - kept) / ropeScaling.factor);
    if (ropeScaling.type === 'linear') return mixed(0);
    const { originalMaxPositions } = ropeScaling;
    if (ropeScaling.type === 'llama3')
      return mixed(
        ramp(
          (originalMaxPositions * frequency) / (2 * Math.PI),
          ropeScaling.lowFrequencyFactor,
          ropeScaling.highFrequencyFactor,
        ),
      );
    // YaRN (Peng et al. 2023) mixes by the pair's number.
    const pairWith = (turns: number): number =>
      (rotarySize * portableLog(originalMaxPositions / (turns * 2 * Math.PI))) /
      (2 * portableLog(ropeTheta));
    const first = Math.max(0, Math.floor(pairWith(ropeScaling.betaFast)));
    const last = Math.min(rotarySize - 1, Math.ceil(pairWith(ropeScaling.betaSlow)));
    return mixed(1 - ramp(pair, first, last === first ? first + 0.001 : last));
  });
}

/** 0 up to `start`, 1 from `end` on, and linear between them. */
function ramp(value: number, start: number, end: number): number {
  return Math.min(1, Math.max(0, (value - start) / (end - start)));
}

/**
 * Cosines and sines [tokens, headSize] for positions [tokens] below `limit`. The sines of the first
 * half are negated, for `rotate`.
 */
export function anglesAt(
  tf: Tf,
  config: LlamaConfig,
  positions: Tensor,
  limit: number,
): readonly [cos: Tensor, sin: Tensor] {
  const { headSize, rotarySize, ropeScaling } = config;
  const half = rotarySize / 2;
  const scale =
    ropeScaling !== undefined && 'attentionFactor' in ropeScaling ? ropeScaling.attentionFactor : 1;
  const frequencies = Float32Array.from(ropeFrequencies(config));
  // Elements beyond `rotarySize` turn by nothing.
  const cos = new Float32Array(limit * headSize).fill(1);
  const sin = new Float32Array(limit * headSize);
  for (let position = 0; position < limit; position += 1)
    for (let pair = 0; pair < half; pair += 1) {
      // Published models were trained with angles of float32.
      const [cosine, sine] = portableCosSin(Math.fround(position * frequencies[pair]!));
      const index = position * headSize + pair;
      cos[index] = cos[index + half] = scale * cosine;
      sin[index + half] = scale * sine;
      sin[index] = -sin[index + half]!;
    }
  const at = (table: Float32Array): Tensor =>
    tf.gather(tf.tensor2d(table, [limit, headSize]), positions);
  return [at(cos), at(sin)];
}

/** Turns rows [n, headSize] by their angles. Turning back gives the gradient. */
export function rotate(
  tf: Tf,
  x: Tensor,
  [cos, sin]: readonly [Tensor, Tensor],
  rotarySize: number,
  isBack = false,
): Tensor {
  if (rotarySize === 0) return tf.mul(x, cos);
  const half = rotarySize / 2;
  const rest = x.shape[1]! - rotarySize;
  const swapParts = ([first, second, third]: Tensor[]): Tensor =>
    tf.concat([second!, first!, third!], 1);
  const swapped =
    rest === 0
      ? tf.reshape(tf.reverse(tf.reshape(x, [x.shape[0], 2, -1]), 1), x.shape)
      : swapParts(tf.split(x, [half, half, rest], 1));
  return (isBack ? tf.sub : tf.add)(tf.mul(x, cos), tf.mul(swapped, sin));
}

/**
 * Returns the factor for queries, for positions [tokens] below `limit`: a number, or a column
 * [tokens, 1].
 */
export function queryScaleAt(
  tf: Tf,
  { queryScalar, queryGrowth }: LlamaConfig,
  positions: Tensor,
  limit: number,
): Tensor | number {
  const scale = 1 / Math.sqrt(queryScalar);
  if (queryGrowth === undefined || limit <= queryGrowth.every) return scale;
  const { beta, every } = queryGrowth;
  const scales = Array.from(
    { length: limit },
    (_, position) => scale * (1 + beta * portableLog(1 + Math.floor(position / every))),
  );
  return tf.gather(tf.tensor2d(scales, [limit, 1]), positions);
}
