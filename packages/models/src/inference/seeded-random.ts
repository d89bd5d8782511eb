/**
 * Seeded random numbers for a recipe's own layers, such as the sampling layer of a VAE. A network's
 * builder gets a `tf` whose random functions take their numbers from the pass that is running.
 */
import type { InputSpec, Tensor, Tf } from '@lockstep/shared';
import { varying } from './literals.ts';

/** Draws standard normal numbers, or uniform ones in [0, 1). */
type Noise = (distribution: InputSpec['distribution'], shape: readonly number[]) => Tensor;
/** The shape of a dropout mask: one size per axis, including the batch; null: the input's size. */
type NoiseShape = readonly (number | null)[] | null | undefined;

/** The noise of the network that is being called; undefined between calls. */
let noise: Noise | undefined;
const seeded = new WeakMap<Tf, Tf>();

/** Returns `tf` with seeded random functions. A call that has its own seed stays TF.js's. */
export function withSeededRandom(tf: Tf): Tf {
  if (!seeded.has(tf)) seeded.set(tf, { ...tf, ...randomFunctions(tf) } as Tf);
  return seeded.get(tf)!;
}

function randomFunctions(tf: Tf) {
  type DataType = 'float32' | 'int32';
  const randomNormal = (shape: number[], mean = 0, stdDev = 1, dtype?: DataType, seed?: number) =>
    noise === undefined || seed !== undefined || dtype === 'int32'
      ? tf.randomNormal(shape, mean, stdDev, dtype, seed)
      : tf.add(tf.mul(noise('normal', shape), stdDev), mean);
  return {
    randomNormal,
    randomStandardNormal: (shape: number[], dtype?: DataType, seed?: number) =>
      randomNormal(shape, 0, 1, dtype, seed),
    randomUniform: (shape: number[], min = 0, max = 1, dtype?: DataType, seed?: number) =>
      noise === undefined || seed !== undefined
        ? tf.randomUniform(shape, min, max, dtype, seed)
        : tf.cast(tf.add(tf.mul(noise('uniform', shape), max - min), min), dtype ?? 'float32'),
    dropout: (x: Tensor, rate: number, noiseShape?: number[], seed?: number) =>
      (noise === undefined || seed !== undefined
        ? undefined
        : dropout(tf, rate, x, noise, noiseShape)) ?? tf.dropout(x, rate, noiseShape, seed),
  };
}

/**
 * Runs a network whose layers may call the seeded functions. Outside of training there is no
 * `given` noise: every call then gets the same numbers, so its result depends on its inputs alone.
 */
export function withNoise<Result>(tf: Tf, given: Noise | undefined, run: () => Result): Result {
  let seed = 0;
  const fixed: Noise = (distribution, shape) => {
    const draw = distribution === 'normal' ? tf.randomNormal : tf.randomUniform;
    return draw([...shape], 0, 1, 'float32', (seed += 1));
  };
  const before = noise;
  noise = (distribution, shape) => varying(tf, (given ?? fixed)(distribution, shape));
  try {
    return run();
  } finally {
    noise = before;
  }
}

/** Draws the mask of dropout: 1 with probability 1 - rate, else 0. */
export function dropoutMask(
  tf: Tf,
  rate: number,
  input: Tensor,
  draw: Noise,
  noiseShape: NoiseShape,
): Tensor {
  const shape = (noiseShape ?? input.shape).map((size, axis) => size ?? input.shape[axis]!);
  return tf.floor(tf.add(draw('uniform', shape), 1 - rate));
}

/** Undefined unless the rate is between 0 and 1. */
export function dropout(
  tf: Tf,
  rate: number,
  input: Tensor,
  draw: Noise,
  noiseShape: NoiseShape,
): Tensor | undefined {
  if (!(rate > 0 && rate < 1)) return undefined;
  return tf.mul(input, tf.div(dropoutMask(tf, rate, input, draw, noiseShape), 1 - rate));
}
