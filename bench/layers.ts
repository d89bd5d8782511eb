/**
 * `layers`: a step with one layer or one element-wise operation, on `jit` and on `tensorflow`. It finds
 * what is slow on `jit` and that no other benchmark has. Both compute in this process, on one thread.
 */
import {
  dataInputsOf,
  initialFlat,
  LockstepError,
  type Recipe,
  type Tensor,
  type Tf,
} from '@lockstep/shared';
import { lambdaLayer } from '@lockstep/models';
import { type Backend, isNativeInstalled, loadBackend } from '@lockstep/tensorflow';
import { createCompute } from '../packages/worker/src/compute/compute.ts';
import { unitSamples } from '../packages/worker/src/compute/inputs/fixed-rows.ts';
import { type LayerCase, layerCases, type Symbolic } from '../test/numerics/layers/cases.ts';
import { recipeOf } from '../test/numerics/layers/recipe.ts';
import type { Options } from './options.ts';
import type { Report } from './report.ts';
import { median } from './statistics.ts';

/** By the rank of a sample: its shape, and the size of a batch. */
const sizes: readonly (readonly [shape: number[], batchSize: number])[] = [
  [[48], 4096],
  [[50, 48], 64],
  [[32, 32, 16], 16],
  [[12, 12, 12, 8], 8],
];

const shownRows = 5;

const unary =
  'abs acos acosh asin asinh atan atanh ceil cos cosh cumsum elu erf exp expm1 floor leakyRelu log log1p logSigmoid logSoftmax neg reciprocal relu relu6 round rsqrt selu sigmoid sign sin sinh softplus sqrt square step tan tanh';
const binary = 'add atan2 div divNoNan floorDiv maximum minimum mod mul pow squaredDifference sub';

/** A binary operation gets the layer's input and its exponential. */
function operationCase(name: string): LayerCase {
  const compute = (tf: Tf, x: Tensor): Tensor => {
    const operation = tf[name as 'add'] as (...all: unknown[]) => Tensor;
    const positive = tf.add(tf.sigmoid(x), name === 'acosh' ? 1 : 0.01);
    const others = binary.split(' ').includes(name) ? [tf.exp(x)] : name === 'cumsum' ? [1] : [];
    return tf.add(x, tf.cast(operation(positive, ...others), 'float32'));
  };
  return {
    shape: [1],
    apply: (tf, input) => lambdaLayer(tf, (x: Tensor) => compute(tf, x)).apply(input) as Symbolic,
  };
}

const cases: Readonly<Record<string, LayerCase>> = {
  ...layerCases,
  ...Object.fromEntries(
    `${unary} ${binary}`.split(' ').map((name) => [`tf.${name}`, operationCase(name)]),
  ),
};

const widths = ['filters', 'units', 'outputDim'];
/** The tests' layers have two or three filters or units. Each is also measured with so many times that. */
const widening = 16;

/** The layers of `tf`, with more filters and units. `onWiden` is told if one has any. */
function widen(tf: Tf, times: number, onWiden: () => void): Tf {
  const layers = Object.entries(tf.layers).map(([name, create]) => [
    name,
    (config: Record<string, number> = {}) => {
      // A width that follows from the input's is large already.
      const keys = widths.filter((key) => config[key]! < 8);
      if (keys.length > 0) onWiden();
      const widened = Object.fromEntries(keys.map((key) => [key, times * config[key]!]));
      return (create as (config: object) => unknown)({ ...config, ...widened });
    },
  ]);
  return { ...tf, layers: { ...Object.fromEntries(layers), Layer: tf.layers.Layer } };
}

/** The recipe of a case with large samples, which are data and so take no time to draw. */
function enlarge(given: LayerCase, times: number, onWiden = (): void => {}): Recipe {
  const [shape, batchSize] = sizes[given.shape.length - 1]!;
  const apply: LayerCase['apply'] = (tf, input) => given.apply(widen(tf, times, onWiden), input);
  const { name, epochs, networks, phases, optimizers } = recipeOf({ ...given, shape, apply });
  const data = { x: { shape, dtype: 'float32' } } as const;
  return { name, batchSize, epochs, data, inputs: {}, networks, phases, optimizers };
}

/** The processor time of a step, in ms. Undefined if the backend refuses the layer. */
async function timeStep(
  backend: Backend,
  recipe: Recipe,
  repeats: number,
): Promise<number | undefined> {
  const { batchSize } = recipe;
  const run = { seed: 1, batchSize, shardCount: 1 };
  const samples = unitSamples(dataInputsOf(recipe, recipe.phases[0]!)[0]!, batchSize);
  let compute: Awaited<ReturnType<typeof createCompute>> | undefined;
  try {
    compute = await createCompute({ backend, recipe, run });
    const manifest = compute.manifests['net']!;
    compute.setWeights(
      'net',
      0,
      initialFlat(manifest, 1, 0),
      manifest.state && initialFlat(manifest.state, 1, 0),
    );
    const timesMs: number[] = [];
    for (let round = 0; round < 2 + repeats; round += 1) {
      const before = process.cpuUsage();
      await compute.gradient({ phase: 0, round, shards: [0], samples });
      const { user, system } = process.cpuUsage(before);
      timesMs.push((user + system) / 1000);
    }
    return median(timesMs.slice(2));
  } catch (error) {
    if (error instanceof LockstepError) return undefined;
    throw error;
  } finally {
    compute?.dispose();
  }
}

export async function layers(
  { rows, repeats }: Options,
  logLine: (line: string) => void,
): Promise<Report> {
  const about = {
    name: 'layers',
    title: 'A step of one layer or operation between two dense layers, on one thread.',
  };
  if (!isNativeInstalled())
    return { ...about, tables: [], notes: ['Skipped. It needs `npm run native`.'], results: [] };
  const names = Object.keys(cases).filter((name) => rows?.includes(name.split(',')[0]!) ?? true);
  const { backend: jit } = await loadBackend('jit', undefined);
  const results: {
    name: string;
    recipe: Recipe;
    jitMs?: number | undefined;
    tensorflowMs?: number | undefined;
  }[] = [];
  for (const name of names) {
    let hasWidth = false;
    const recipe = enlarge(cases[name]!, 1, () => (hasWidth = true));
    results.push({ name, recipe, jitMs: await timeStep(jit, recipe, repeats) });
    if (!hasWidth) continue;
    const wide = enlarge(cases[name]!, widening);
    results.push({
      name: `${name}, wide`,
      recipe: wide,
      jitMs: await timeStep(jit, wide, repeats),
    });
  }
  const { backend: tensorflow } = await loadBackend('tensorflow', undefined);
  for (const each of results) {
    each.tensorflowMs = await timeStep(tensorflow, each.recipe, repeats);
    logLine(
      `${each.name}: ${each.jitMs?.toFixed(1)} ms, and ${each.tensorflowMs?.toFixed(1)} on tensorflow`,
    );
  }
  const compared = results
    .flatMap(({ name, jitMs, tensorflowMs }) =>
      jitMs && tensorflowMs ? { name, jitMs, tensorflowMs, ratio: jitMs / tensorflowMs } : [],
    )
    .toSorted((left, right) => right.ratio - left.ratio);
  const table = {
    caption: `The ${Math.min(shownRows, compared.length)} of ${compared.length} that suit jit least: ms of processor time`,
    columns: ['layer or operation', 'jit', 'tensorflow', 'ratio'],
    rows: compared
      .slice(0, shownRows)
      .map(({ name, jitMs, tensorflowMs, ratio }) => [
        name,
        jitMs.toFixed(1),
        tensorflowMs.toFixed(1),
        ratio.toFixed(2),
      ]),
  };
  const notes = [
    `The median ratio is ${median(compared.map(({ ratio }) => ratio)).toFixed(2)}. The backends are measured one after the other. What either refuses is left out.`,
  ];
  return { ...about, tables: [table], notes, results: compared };
}
