/**
 * Seeded random numbers for a recipe's own layers, such as the sampling layer of a VAE. A network's
 * builder gets a `tf` whose random functions take their numbers from the pass that is running.
 */
import type { LayersModel, Tensor, Tf } from '@lockstep/shared';
import { applyModel } from './network-inputs.ts';
import { layersOf } from './network-rules.ts';
import { dropout } from './noise-layers.ts';
import { type Pass, plainPass } from './pass.ts';

/** The noise of the network that is being called; undefined between calls. */
let noise: Pass['noise'] | undefined;
let fixedDraws = 0;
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

/** How often layers have drawn numbers outside of training. */
export const drawsInInference = (): number => fixedDraws;

/**
 * Runs a network whose layers may call the seeded functions. Outside of training, every call of the
 * network gets the same numbers, so that its result depends on its inputs alone.
 */
export function withNoiseOf<Result>(tf: Tf, pass: Pass, run: () => Result): Result {
  let seed = 0;
  const fixed: Pass['noise'] = (distribution, shape) => {
    fixedDraws += 1;
    const draw = distribution === 'normal' ? tf.randomNormal : tf.randomUniform;
    return draw([...shape], 0, 1, 'float32', (seed += 1));
  };
  const before = noise;
  noise = pass.training ? pass.noise : fixed;
  try {
    return run();
  } finally {
    noise = before;
  }
}

/**
 * Whether layers of a recipe's own classes may call the seeded functions in training. It runs
 * the model on two samples of zeros. If that fails, the answer is yes, which only costs time.
 */
export function mayCallRandom(tf: Tf, model: LayersModel): boolean {
  // TF.js for Node is compiled to functions, so a class is not one of its layers.
  if (!layersOf(model).some((layer) => String(layer.constructor).startsWith('class'))) return false;
  try {
    tf.tidy(() => {
      const inputs = model.inputs.map(({ shape, dtype }) =>
        tf.zeros([2, ...shape.slice(1).map((size) => size ?? 1)], dtype),
      );
      // This pass has no noise, and throws if a layer asks for some.
      withNoiseOf(tf, plainPass, () => applyModel(model, model.name, inputs, plainPass));
    });
    return false;
  } catch {
    return true;
  }
}
