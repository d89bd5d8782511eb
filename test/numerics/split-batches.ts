/** Proves losses to be means, and compares what a run computes for a batch and for its shards. */
import { createInputTensors, type Rows } from '@lockstep/models/core';
import {
  type Apply,
  batchStats,
  initialFlat,
  inputRows,
  type Recipe,
  shardSizes,
  shardStarts,
  type Tensor,
  type Tf,
} from '@lockstep/shared';
import { type Backend, useRepairs } from '@lockstep/tensorflow';
import { lossName } from '../../packages/worker/src/compute/inputs/tensors.ts';
import {
  clippingPhase,
  findObstacle,
  maskName,
} from '../../packages/worker/src/compute/privacy/clip-together.ts';
import { proveSplit } from '../../packages/worker/src/compute/sample-flow/prove-split.ts';
import type { Networks } from '../../packages/worker/src/compute/recipe/recipe-functions.ts';
import { createRecipeRunner } from '../../packages/worker/src/compute/recipe/recipe-runner.ts';
import { buildNetworks } from '../../packages/worker/src/networks/networks.ts';
import { jit, usualBackend, wasm } from '../support/numerics.ts';

/** `wasm` on a processor without `jit`. */
export const backend: Backend = await (usualBackend() === 'jit' ? jit() : wasm());
export const tf: Tf = backend.tf;
useRepairs(tf);
/** The same kernels, called one by one. */
export const eager: Backend = {
  name: 'wasm',
  device: 'cpu',
  tf,
  compile: (run) => run,
};

/** What the losses of these tests get: `x` and `z` have 4 columns, and `y` and `mask` have 3. */
export interface Context {
  readonly net: Apply;
  readonly x: Tensor;
  readonly y: Tensor;
  readonly z: Tensor;
  readonly label: Tensor;
  readonly mask: Tensor;
  readonly step: Tensor;
  readonly n: number;
  /** The weights of the first layer, [4, 6]. */
  readonly kernel: Tensor;
  /** The squared errors of the network's outputs. */
  readonly errors: () => Tensor;
}

export type Loss = (context: Context) => Tensor | object;

/** A recipe with this loss. Its evaluation has the loss and the metrics. */
export function recipeOf(loss: Loss): Recipe {
  const inputs = ['x', 'y', 'z', 'label', 'mask', 'step'];
  function call({ networks, ...given }: Context & { networks: { net: Apply } }) {
    const { net } = networks;
    const errors = (): Tensor => net(given.x).sub(given.y).square();
    const kernel = net.weights['first/kernel']!;
    return loss({ ...given, net, kernel, errors, n: given.x.shape[0] });
  }
  function metrics(context: Parameters<typeof call>[0]): object {
    const result = call(context) as Tensor | { loss: Tensor; metrics?: object };
    return result instanceof tf.Tensor
      ? { loss: result }
      : { loss: result.loss, ...result.metrics };
  }
  const floats = (size: number): object => ({ shape: [size], dtype: 'float32' });
  const layers = () => [
    tf.layers.dense({ name: 'first', inputShape: [4], units: 6, activation: 'tanh' }),
    tf.layers.dense({ name: 'second', units: 3 }),
  ];
  return {
    name: 'split',
    batchSize: 32,
    epochs: 1,
    inputs: {},
    data: {
      x: floats(4),
      y: floats(3),
      z: floats(4),
      mask: floats(3),
      label: { shape: [], dtype: 'int32', classes: 3 },
    },
    networks: { net: () => tf.sequential({ layers: layers() }) },
    phases: [{ name: 'fit', updates: 'net', inputs, loss: call }],
    evaluations: [{ name: 'test', inputs, metrics }],
    optimizers: { net: { kind: 'sgd', learningRate: 0.1 } },
  } as unknown as Recipe;
}

/** Samples for `recipeOf`. By default, the first half is masked out, and a third of the rest. */
export function rowsOf(
  count: number,
  maskAt = (index: number): number => (index >= 1.5 * count && index % 5 > 1 ? 1 : 0),
): Rows {
  const normal = (size: number, stream: number): Float32Array =>
    inputRows({ shape: [size], distribution: 'normal' }, 1, stream, 0, 0, count).slice();
  return {
    x: normal(4, 1),
    y: normal(3, 2),
    z: normal(4, 3),
    label: Int32Array.from({ length: count }, (_, index) => (index * index + 1) % 3),
    mask: Float32Array.from({ length: 3 * count }, (_, index) => maskAt(index)),
    step: Float32Array.of(2000),
  };
}

/** Builds the networks of a recipe that trains only one. `isSum`: whether a run takes its loss for a sum. */
export async function openRecipe(recipe: Recipe, { isPrivate = false, isSum = false } = {}) {
  const networks: Networks = await buildNetworks(tf, recipe, { isPrivate }, backend.jit);
  const weights = Object.fromEntries(
    Object.entries(networks).map(([name, { manifest, split, splitState }]) => [
      name,
      [
        ...split(initialFlat(manifest, 1, 1)),
        ...(manifest.state === undefined ? [] : splitState(initialFlat(manifest.state, 1, 2))),
      ],
    ]),
  );
  const model = { tf, recipe, networks };
  const sums = [{ phase: recipe.phases[0]!.name, result: lossName }];
  const runOf = (batchSize: number, shardCount: number) => ({
    batchSize,
    shardCount,
    ...(isSum && shardCount > 1 && { sums }),
  });
  return {
    prove: (batchSize: number, shardCount: number, isEvaluation = false) => {
      const subject = isEvaluation ? { evaluation: 0 } : { phase: 0 };
      const run = runOf(batchSize, shardCount);
      return proveSplit(backend, { ...model, run }, weights, subject, batchSize, shardCount);
    },
    /** The norms of the samples' gradients in batches of one size, if they may be clipped in one pass. */
    normsInOnePass: (batches: readonly Rows[]): number[][] | undefined =>
      tf.tidy(() => {
        const [phase, size] = [recipe.phases[0]!, batches[0]!['label']!.length];
        const tensors = createInputTensors(tf, recipe);
        if (findObstacle(model, phase, size, weights, (count) => tensors(rowsOf(count), count)))
          return undefined;
        return batches.map((rows) => {
          const inputs = { ...tensors(rows, size), [maskName]: tf.ones([size]) };
          const { gradient } = clippingPhase(model, phase, size, 1)({ weights, inputs });
          return Array.from(gradient.dataSync().subarray(-size));
        });
      }),
    /** The loss, metrics and gradient of a batch, and its evaluation, as a run adds them up. */
    async compute(on: Backend, rows: Rows, shardCount: number, evaluates = false) {
      const batchSize = rows['label']!.length;
      const runner = createRecipeRunner(on, recipe, networks, batchSize, {
        run: runOf(batchSize, shardCount),
      });
      const sizes = shardSizes(batchSize, shardCount);
      const shards = shardStarts(batchSize, shardCount).map((start, shard) =>
        sliceRows(rows, start / batchSize, (start + sizes[shard]!) / batchSize),
      );
      const outcomes = [];
      const evaluated = [];
      for (const [shard, own] of shards.entries()) {
        const count = sizes[shard]!;
        outcomes.push(await runner.gradient(0, count, weights, own, () => new Float32Array()));
        if (evaluates)
          evaluated.push({ loss: 0, ...(await runner.evaluation(0, weights, true)(count, own)) });
      }
      runner.dispose();
      const { factor, loss, metrics } = batchStats(outcomes, sizes);
      const flats = outcomes.map(({ flat }) => flat);
      const gradient = Array.from(
        flats[0]!,
        (_, index) => factor * flats.reduce((sum, flat) => sum + flat[index]!, 0),
      );
      const evaluation = evaluates ? batchStats(evaluated, sizes).metrics : {};
      return { loss, metrics, gradient, evaluation };
    },
  };
}

export function sliceRows(rows: Rows, from: number, to: number): Rows {
  return Object.fromEntries(
    Object.entries(rows).map(([name, all]) => [
      name,
      name === 'step' ? all : all.slice(Math.round(from * all.length), Math.round(to * all.length)),
    ]),
  );
}

/** Whether two lists of numbers differ by no more than rounding. */
export function areClose(found: readonly number[], wanted: readonly number[]): boolean {
  const tolerance = 1e-4 * Math.max(0.1, ...wanted.map(Math.abs));
  return wanted.every((each, index) => Math.abs(found[index]! - each) <= tolerance);
}
