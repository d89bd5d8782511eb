/** The rewrites of a phase's graph on a CPU, against the plain graph of the same operations. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { describe, test, type TestContext } from 'node:test';
import { promisify } from 'node:util';
import { composeLayerNormalization, composeSwish } from '@lockstep/models';
import { elementCount, initialFlat, inputRows, type Tensor, type Tf } from '@lockstep/shared';
import { type Backend, backendFor, type PhaseFunction, useRepairs } from '@lockstep/tensorflow';
import fc from 'fast-check';
import { compilePhase } from '../../packages/tensorflow/src/native/graph/backend.ts';
import { decodeRunGraph } from '../../packages/tensorflow/src/native/graph/graph-def.ts';
import { openSession } from '../../packages/tensorflow/src/native/graph/session.ts';
import { nodeBackendOf } from '../../packages/tensorflow/src/native/graph/tfjs-node.ts';
import { graphOf, recordableOps } from '../../packages/tensorflow/src/native/graph/trace.ts';
import { compileRecorded } from '../../packages/tensorflow/src/recording/compile.ts';
import { bindingOf } from '../../packages/tensorflow/src/native/binding/binding.ts';
import { loadTensorflow } from '../../packages/tensorflow/src/native/tensorflow.ts';
import { createCompute } from '../../packages/worker/src/compute/compute.ts';
import { longOnly, scaleRuns } from '../support/form.ts';
import { busyWeights, relativeDistance } from '../support/numerics.ts';
import { loadNative, repository, requireBuild } from '../support/tensorflow.ts';
import { type RandomModel, randomModels, recipeOf } from './random-models.ts';

type Image = ReturnType<Tf['tensor4d']>;

/** A function of tensors with these shapes. A penalty is on its slope by the first. */
interface Network {
  readonly shapes: readonly (readonly number[])[];
  readonly apply: (...inputs: Image[]) => Tensor;
}

interface Computed {
  /** Outputs and gradients, for each of two sets of inputs: a kernel might keep its first weights. */
  readonly results: readonly Float32Array[];
  /** The operations of the graph that TensorFlow runs. */
  readonly ops: readonly string[];
}

/** Compiles a phase as it is recorded, without the rewrites. */
function compilePlainly(tf: Tf, eager: PhaseFunction): PhaseFunction {
  const backend = nodeBackendOf(tf);
  return compileRecorded(tf, eager, {
    ...recordableOps(backend),
    open: (recording) => openSession(backend, graphOf(recording), true),
  });
}

function compute(
  tf: Tf,
  compile: typeof compilePlainly,
  network: Network,
  hasPenalty: boolean,
): Computed {
  const { shapes, apply } = network;
  useRepairs(tf);
  // Each output counts differently, so a pixel in the wrong place changes the gradient.
  const scoreOf = (y: Tensor): Tensor =>
    tf.sum(tf.sin(tf.add(tf.mul(tf.reshape(y, [-1]), 0.25), tf.range(0, y.size))));
  const lossOf = (...[x, ...others]: Tensor[]): Tensor => {
    const score = (input: Tensor): Tensor => scoreOf(apply(...([input, ...others] as Image[])));
    return hasPenalty ? tf.add(score(x!), tf.sum(tf.square(tf.grad(score)(x!)))) : score(x!);
  };
  const phase = compile(tf, ({ weights }) => {
    const inputs = weights['all'] as Image[];
    const { value, grads } = tf.valueAndGrads(lossOf)(inputs);
    // Behind a dead ReLU, all else is zero.
    const parts = [tf.onesLike(value), apply(...inputs), ...grads].map((each) =>
      tf.reshape(each, [-1]),
    );
    return { gradient: tf.concat(parts), loss: value, metrics: {} };
  });
  const binding = bindingOf(tf)!;
  const { runSavedModel } = binding;
  let ops: string[] = [];
  const noting: typeof runSavedModel = (...call) => {
    ops = decodeRunGraph(binding.inspectSavedModel(...call)).map(({ op }) => op);
    return runSavedModel(...call);
  };
  Object.assign(binding, { runSavedModel: noting });
  try {
    const results = [1, 2].map((seed) =>
      tf.tidy(() => {
        const all = shapes.map((shape, stream) =>
          tf.tensor(inputRows({ shape, distribution: 'normal' }, seed, stream, 0, 0, 1), [
            ...shape,
          ]),
        );
        return phase({ weights: { all }, inputs: {} }).gradient.dataSync<'float32'>().slice();
      }),
    );
    return { results, ops };
  } finally {
    Object.assign(binding, { runSavedModel });
    phase.close!();
  }
}

function assertAsPlain(tf: Tf, network: Network, hasPenalty: boolean): void {
  const plain = compute(tf, compilePlainly, network, hasPenalty);
  const tensorCount = tf.memory().numTensors;
  const rewritten = compute(tf, compilePhase, network, hasPenalty);
  assert.equal(tf.memory().numTensors, tensorCount);
  rewritten.results.forEach((result, index) => {
    assert.equal(result.length, plain.results[index]!.length);
    const distance = relativeDistance(result, plain.results[index]!);
    assert.ok(distance < 1e-4, `off by ${distance}`);
  });
}

/** Checks each drawn network with and without a gradient penalty. */
async function checkProperty<Case>(
  t: TestContext,
  cases: fc.Arbitrary<Case>,
  networkOf: (tf: Tf, drawn: Case) => Network,
): Promise<void> {
  const tf = await loadNative(t);
  if (tf === undefined) return;
  const property = fc.property(cases, fc.boolean(), (drawn, hasPenalty) =>
    assertAsPlain(tf, networkOf(tf, drawn), hasPenalty),
  );
  fc.assert(property, { numRuns: scaleRuns(32) });
}

/** Counts the ops that match in the plain graph, and in the rewritten one. */
function countOps(tf: Tf, network: Network, pattern: RegExp): number[] {
  return [compilePlainly, compilePhase].map(
    (compile) => compute(tf, compile, network, false).ops.filter((op) => pattern.test(op)).length,
  );
}

const upTo = (max: number, min = 1): fc.Arbitrary<number> => fc.noBias(fc.integer({ min, max }));
const pairOf = <T>(each: fc.Arbitrary<T>): fc.Arbitrary<[T, T]> => fc.tuple(each, each);

describe('transposed convolutions', { skip: longOnly }, () => {
  const cases = fc.record({
    count: upTo(3),
    strides: pairOf(fc.constantFrom(2, 2, 2, 3, 3, 1)),
    /** How much longer the filter is than a stride, and the image than the filter. */
    overlaps: pairOf(fc.constantFrom(0, 1, 2, 2, 3, -1)),
    margins: pairOf(upTo(8, 0)),
    channels: fc.constantFrom<number>(1, 1, 1, 2, 3, 7, 16),
    dyChannels: fc.constantFrom(1, 5, 16),
    padding: fc.constantFrom('same' as const, 'valid' as const),
  });
  type Case = typeof cases extends fc.Arbitrary<infer Drawn> ? Drawn : never;

  function networkOf(tf: Tf, drawn: Case): Network {
    const { count, strides, overlaps, margins, channels, dyChannels, padding } = drawn;
    const taps = strides.map((stride, axis) => Math.max(1, stride + overlaps[axis]!));
    const sides = taps.map((length, axis) => length + margins[axis]!);
    return {
      shapes: [
        [count, ...sides, channels],
        [...taps, channels, dyChannels],
      ],
      apply(x, filter) {
        const scaled = tf.mul<Image>(filter, 0.25);
        const small = tf.tanh(tf.conv2d(x, scaled, strides, padding));
        return tf.conv2dTranspose(small, scaled, x.shape, strides, padding);
      },
    };
  }

  test('any size, stride and padding gives the plain result and gradients', (t) =>
    checkProperty(t, cases, networkOf));

  test('only those with few channels become forward convolutions', async (t) => {
    const tf = await loadNative(t);
    if (tf === undefined) return;
    const countWith = (channels: number): number[] => {
      const network = networkOf(tf, {
        count: 2,
        strides: [2, 2],
        overlaps: [2, 2],
        margins: [3, 3],
        channels,
        dyChannels: 16,
        padding: 'same',
      });
      return countOps(tf, network, /Conv2DBackpropInput$/);
    };
    assert.deepEqual([1, 3, 16, 32].map(countWith), [
      [2, 0],
      [2, 0],
      [2, 0],
      [2, 2],
    ]);
  });
});

describe('biases, products and activations', { skip: longOnly }, () => {
  const layers = {
    convolution: (tf, x, w) => tf.conv2d(x, w, 1, 'same'),
    strided: (tf, x, w) => tf.conv2d(x, w, 2, 'same'),
    padded: (tf, x, w) =>
      tf.conv2d(
        tf.pad(x, [
          [0, 0],
          [1, 2],
          [2, 0],
          [0, 0],
        ]),
        w,
        1,
        'valid',
      ),
    product: (tf, x, w) => tf.matMul(rowsOf(tf, x), tf.sum(w, [0, 1])),
    dense: (tf, x, w) => tf.fused.matMul({ a: rowsOf(tf, x), b: tf.sum(w, [0, 1]) }),
    batched: (tf, x, w) => tf.matMul(tf.reshape(x, [2, -1, x.shape[3]]), tf.sum(w, 0)),
    transposed: (tf, x, w) => tf.matMul(tf.transpose(rowsOf(tf, x)), tf.sum(w, [0, 1]), true, true),
  } satisfies Record<string, (tf: Tf, x: Image, w: Image) => Tensor>;
  const activations = {
    leaky: (tf, y) => tf.leakyRelu(y, 0.2),
    steep: (tf, y) => tf.leakyRelu(y, 1.5),
    negativeSlope: (tf, y) => tf.leakyRelu(y, -0.5),
    twoSlopes: (tf, y) => tf.mul(tf.leakyRelu(y, 0.1), tf.leakyRelu(y, -1)),
    skipped: (tf, y) => tf.concat([tf.leakyRelu(y, 0.2), y], -1),
    residual: (tf, y, other) => tf.relu(tf.add(y, other())),
    relu: (tf, y) => tf.relu(y),
    tanh: (tf, y) => tf.tanh(y),
    none: (_, y) => y,
  } satisfies Record<string, (tf: Tf, y: Tensor, other: () => Tensor) => Tensor>;
  const rowsOf = (tf: Tf, x: Image): Tensor => tf.reshape(x, [-1, x.shape[3]]);
  const keysOf = <T extends object>(table: T): fc.Arbitrary<keyof T> =>
    fc.noBias(fc.constantFrom(...(Object.keys(table) as (keyof T)[])));
  const cases = fc.record({
    layer: keysOf(layers),
    activation: keysOf(activations),
    sides: pairOf(upTo(6)),
    channels: fc.constantFrom(1, 3, 17),
    /** The lengths of the bias before its last one, and whether that is 1. */
    leading: fc.constantFrom<number[]>([], [], [], [1], [1, 1, 1], [1, 1, 1, 1], [2, 1, 1, 1, 1]),
    isShared: fc.constantFrom(false, false, false, true),
  });
  type Case = typeof cases extends fc.Arbitrary<infer Drawn> ? Drawn : never;

  function networkOf(tf: Tf, drawn: Case): Network {
    const { layer, activation, sides, channels, leading, isShared } = drawn;
    return {
      shapes: [
        [2, ...sides, channels],
        [3, 2, channels, channels],
        [...leading, isShared ? 1 : channels],
      ],
      apply(x, w, bias) {
        const biased = (scale: number): Tensor =>
          tf.add(layers[layer](tf, x, tf.mul<Image>(w, scale)), bias);
        return activations[activation](tf, biased(0.2), () => tf.sin(biased(0.1)));
      },
    };
  }
  const usual: Case = {
    layer: 'convolution',
    activation: 'leaky',
    sides: [5, 3],
    channels: 17,
    leading: [],
    isShared: false,
  };

  test('any layer, bias and activation gives the plain result and gradients', (t) =>
    checkProperty(t, cases, networkOf));

  test('a convolution is one op with its bias and leaky ReLU', async (t) => {
    const tf = await loadNative(t);
    if (tf === undefined) return;
    assert.deepEqual(countOps(tf, networkOf(tf, usual), /LeakyRelu$/), [1, 0]);
  });

  test('a dense layer has no batched product', async (t) => {
    const tf = await loadNative(t);
    if (tf === undefined) return;
    const network = networkOf(tf, { ...usual, layer: 'dense' });
    assert.deepEqual(countOps(tf, network, /BatchMatMul/), [3, 0]);
  });

  test('Grappler prints no error for a leaky ReLU beside a skip connection', async (t) => {
    if (!requireBuild(t)) return;
    const script = `
      import { loadBackend, useRepairs } from '@lockstep/tensorflow';
      const { backend } = await loadBackend('tensorflow', undefined);
      const { tf } = backend;
      useRepairs(tf);
      const phase = backend.compile(({ inputs: { x, w, bias } }) => {
        const y = tf.add(tf.conv2d(x, w, 1, 'same'), bias);
        return { gradient: tf.concat([tf.leakyRelu(y), y]), loss: tf.sum(x), metrics: {} };
      });
      const inputs = { x: tf.ones([1, 4, 4, 8]), w: tf.ones([3, 3, 8, 8]), bias: tf.ones([8]) };
      phase({ weights: {}, inputs });`;
    const args = ['--input-type=module', '--eval', script];
    const options = { cwd: repository, timeout: 300_000 };
    const { stderr } = await promisify(execFile)(process.execPath, args, options);
    assert.doesNotMatch(stderr, /remapper/);
  });
});

describe('closed gradients', { skip: longOnly }, () => {
  const shapes = fc.array(upTo(7, 3), { minLength: 2, maxLength: 4 });

  /** The input also passes by the layer, so that its gradient is a sum. */
  function swishOf(tf: Tf, shape: readonly number[]): Network {
    const layer = tf.layers.activation({ activation: 'swish' });
    composeSwish(tf, layer);
    return {
      shapes: [shape, shape],
      apply: (x, w) => tf.add(layer.apply(tf.mul(tf.mul(x, w), 4)) as Tensor, x),
    };
  }

  function normalizationOf(tf: Tf, shape: readonly number[], axis: number[]): Network {
    const layer = tf.layers.layerNormalization({
      axis,
      gammaInitializer: tf.initializers.randomNormal({ mean: 1, stddev: 0.5, seed: 1 }),
    });
    layer.build([...shape]);
    layer.built = true;
    composeLayerNormalization(tf, layer);
    return {
      shapes: [shape, shape],
      apply: (x, w) => tf.add(layer.apply(tf.add(x, w)) as Tensor, x),
    };
  }

  test('swish has the plain gradients for any shape', (t) => checkProperty(t, shapes, swishOf));

  test('layer normalization has the plain gradients over any axes', (t) => {
    const cases = shapes.chain((shape) =>
      fc.tuple(fc.constant(shape), fc.subarray([...shape.keys()].slice(1), { minLength: 1 })),
    );
    return checkProperty(t, cases, (tf, [shape, axis]) => normalizationOf(tf, shape, axis));
  });

  test('both take fewer multiplications than the plain graph', async (t) => {
    const tf = await loadNative(t);
    if (tf === undefined) return;
    for (const network of [swishOf(tf, [3, 5]), normalizationOf(tf, [3, 5], [1])]) {
      const [plain, closed] = countOps(tf, network, /Mul$/);
      assert.ok(closed! < plain!, `${closed} and ${plain}`);
    }
  });
});

/** The gradient of each parameter, for two sets of weights in turn. */
async function gradientsOf(
  model: RandomModel,
  backend: Backend,
  way: Parameters<typeof backendFor>[0],
): Promise<Float32Array[]> {
  const run = {
    seed: 3,
    batchSize: model.batchSize,
    shardCount: 1,
    ...way,
  };
  const worker = await createCompute({
    backend: backendFor(run, backend),
    recipe: recipeOf(model),
    run,
  });
  const manifest = worker.manifests['net']!;
  const gradients: Float32Array[] = [];
  for (const round of [0, 1]) {
    const state = manifest.state && initialFlat(manifest.state, run.seed, 0);
    worker.setWeights('net', round, busyWeights(manifest, round), state);
    const { flats } = await worker.gradient({
      phase: 0,
      round,
      shards: [0],
      samples: new Uint8Array(),
    });
    for (const { offset, shape } of manifest.parameters)
      gradients.push(flats[0]!.slice(offset, offset + elementCount(shape)));
  }
  worker.dispose();
  return gradients;
}

describe('random models', () => {
  const normOf = (values: Float32Array): number =>
    Math.sqrt(values.reduce((sum, value) => sum + value * value, 0));

  test('have the gradients of eager execution, and the same bits with threads', async (t) => {
    if (!requireBuild(t)) return;
    const backend = await loadTensorflow();
    const property = fc.asyncProperty(randomModels, async (model) => {
      const plain = await gradientsOf(model, backend, { execution: 'eager' });
      const graph = await gradientsOf(model, backend, { execution: 'graph' });
      // A gradient near zero, such as that of a bias before a normalization, is all rounding.
      const leastNorm = 0.01 * Math.max(...plain.map(normOf));
      for (const [index, wanted] of plain.entries()) {
        const distance = normOf(graph[index]!.map((value, at) => value - wanted[at]!));
        assert.ok(
          distance <= 1e-3 * Math.max(leastNorm, normOf(wanted)),
          `parameter ${index} is off by ${distance}`,
        );
      }
      assert.deepEqual(
        await gradientsOf(model, backend, { execution: 'graph', threads: 3 }),
        graph,
      );
    });
    await fc.assert(property, { numRuns: scaleRuns(40) });
  });
});
