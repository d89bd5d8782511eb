/** The layers that workers compute in a way of their own, beside TensorFlow.js's. A user's layers keep their code. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { causalAttention, type Layer } from '@lockstep/models/core';
import type { LayersModel, Recipe, Tensor, Tf } from '@lockstep/shared';
import { buildNetworks } from '../../packages/worker/src/networks/networks.ts';
import { type ForwardPass, plainPass } from '../../packages/worker/src/networks/pass.ts';
import { compareWithTfjs, randomRecurrentModel } from '../numerics/random-recurrent.ts';
import { scaleRuns } from '../support/form.ts';
import {
  assertNear,
  compiled,
  createRandom,
  eagerly,
  openJit,
  type Random,
  withGradients,
} from './compiled.ts';

type MakeLayer = (tf: Tf) => Layer;
const inputShape = [4, 5, 6];

const modelOf = (tf: Tf, make: MakeLayer, shape = inputShape): LayersModel =>
  tf.sequential({
    layers: [tf.layers.dense({ name: 'first', inputShape: shape, units: shape.at(-1)! }), make(tf)],
  });

async function networkOf(tf: Tf, make: MakeLayer, shape = inputShape, isTrained = true) {
  const recipe = { name: 'layers', networks: { net: () => modelOf(tf, make, shape) } };
  return (await buildNetworks(tf, recipe as unknown as Recipe, { isTrained }))['net']!;
}

/** Noise that drops every element, so that a layer which takes it cannot go unnoticed. */
const dropping = (tf: Tf): ForwardPass => ({
  ...plainPass,
  noise: (_, shape) => tf.zeros([...shape]),
});

/**
 * Compares outputs and gradients in training: a worker's network, compiled, and the same model in
 * TensorFlow.js. Returns whether they took other operations.
 */
async function compareWithStock(
  make: MakeLayer,
  what: string,
  shape = inputShape,
): Promise<boolean> {
  const backend = await openJit();
  const { tf } = backend;
  const [network, stock] = [await networkOf(tf, make, shape), modelOf(tf, make, shape)];
  const variables = stock.trainableWeights as unknown as { val: Tensor; shape: number[] }[];
  const shapes = [[3, ...shape], ...variables.map((each) => each.shape)];
  const inputs = shapes.map((each, index) => tf.randomUniform(each, -1, 1, 'float32', index + 1));
  const state = network.splitState(new Float32Array(network.manifest.state?.length ?? 0));
  const own = withGradients(tf, (x, ...weights) =>
    network.withWeights([...weights, ...state], dropping(tf))(x),
  );
  const plain = withGradients(tf, (x, ...weights) => {
    for (const [index, variable] of variables.entries()) variable.val = weights[index]!;
    return stock.apply(x, { training: true }) as Tensor;
  });
  const [kernels, values] = [[], []] as [string[][], Float32Array[][]];
  for (const compute of [own, plain]) {
    const { kernels: run } = await tf.profile(
      () => void values.push(eagerly(backend, compute, inputs)),
    );
    kernels.push(run.map(({ name }) => name));
  }
  assertNear(values[0]!, values[1]!, 2e-4, `${what} on wasm`);
  assertNear(compiled(backend, own, inputs).values, values[1]!, 2e-4, `${what} on jit`);
  network.dispose();
  return kernels[0]!.join() !== kernels[1]!.join();
}

describe('layers that workers compose', () => {
  const settings: Readonly<Record<string, (random: Random) => object>> = {
    conv2d: ({ between, pick }) => ({
      filters: between(1, 4),
      kernelSize: [between(1, 3), between(1, 3)],
      strides: pick([
        [1, 2],
        [2, 1],
      ]),
      padding: pick(['same', 'valid']),
      useBias: pick([true, true, false]),
      activation: pick(['linear', 'relu', 'elu']),
    }),
    layerNormalization: ({ pick }) => ({ axis: pick([-1, 2, [1, 3]]), epsilon: pick([1e-3, 0.5]) }),
    batchNormalization: ({ pick }) => ({ axis: pick([-1, 1, 2]), epsilon: pick([1e-3, 0.5]) }),
    activation: () => ({ activation: 'gelu_new' }),
  };
  for (const [kind, draw] of Object.entries(settings))
    test(`${kind} has the outputs and gradients of TensorFlow.js`, async () => {
      for (let index = 0; index < (kind === 'activation' ? 1 : scaleRuns(16)); index += 1) {
        const drawn = draw(createRandom(index));
        const make: MakeLayer = (tf) =>
          (Reflect.get(tf.layers, kind) as (own: object) => Layer)({ name: 'last', ...drawn });
        assert.ok(
          await compareWithStock(make, JSON.stringify(drawn)),
          'it computed as in TensorFlow.js',
        );
      }
    });

  test('a convolution with its channels first stays as it is', async () => {
    const settings = {
      name: 'last',
      filters: 2,
      kernelSize: 2,
      dataFormat: 'channelsFirst',
    } as const;
    assert.ok(!(await compareWithStock((tf) => tf.layers.conv2d(settings), 'channelsFirst')));
  });

  test('attention has the outputs and gradients of its plain operations', async () =>
    assert.ok(
      await compareWithStock(
        (tf) => causalAttention(tf, { name: 'last', heads: 2 }),
        'attention',
        [5, 48],
      ),
    ));

  test('recurrent layers have the outputs and gradients of TensorFlow.js', async () => {
    const { tf } = await openJit();
    const counts = [];
    for (let seed = 100; seed < 110; seed += 1)
      counts.push(await compareWithTfjs(tf, `seed ${seed}`, () => randomRecurrentModel(tf, seed)));
    assert.ok(counts.filter(({ own, stock }) => own < stock).length >= 7);
  });
});

describe("a user's own code", () => {
  const inputOf = (inputs: Tensor | Tensor[]): Tensor => [inputs].flat()[0]!;
  /** A layer of a new class with these fields, which doubles its input. */
  const doubling =
    (className: string, fields: object = {}): MakeLayer =>
    (tf) => {
      class Own extends tf.layers.Layer {
        static readonly className = className;
        override call(inputs: Tensor | Tensor[]): Tensor {
          return tf.mul(inputOf(inputs), 2);
        }
      }
      return Object.assign(new Own({ name: 'last' }), fields);
    };
  /** A subclass of one of TensorFlow.js's layers, with its `className`. */
  const derived =
    (kind: string, settings: object, isChanged: boolean): MakeLayer =>
    (tf) => {
      const example = (Reflect.get(tf.layers, kind) as (own: object) => Layer)(settings);
      const Stock = example.constructor as typeof tf.layers.Layer & (new (own: object) => Layer);
      class Changed extends Stock {
        override call(inputs: Tensor | Tensor[]): Tensor {
          return tf.neg(super.call(inputs, {}) as Tensor);
        }
      }
      class Unchanged extends Stock {}
      return new (isChanged ? Changed : Unchanged)({ name: 'last', ...settings });
    };
  const convolution = { filters: 2, kernelSize: 2 };

  const names =
    'Dropout GaussianNoise BatchNormalization LayerNormalization CausalAttention RandomFeatures TimeDistributed';
  const layers: Record<string, MakeLayer> = {
    ...Object.fromEntries(
      names.split(' ').map((name) => [`a layer whose className is ${name}`, doubling(name)]),
    ),
    'a layer called Conv2D with its fields': doubling('Conv2D', { dataFormat: 'channelsLast' }),
    'a layer with fields that wrappers have': doubling('Own', {
      layers: 3,
      layer: 'top',
      cell: null,
      cells: 2,
      activation: 'gelu',
    }),
    'a subclass of Conv2D': derived('conv2d', convolution, true),
    'a subclass of Dropout': derived('dropout', { rate: 0.5 }, true),
    'a layer whose call was replaced': (tf) =>
      Object.assign(tf.layers.layerNormalization({ name: 'last', center: false, scale: false }), {
        call: (x: Tensor[]) => tf.tanh(inputOf(x)),
      }),
    'an activation called gelu_new': (tf) => {
      class Own {
        readonly getClassName = (): string => 'gelu_new';
        apply(x: Tensor): Tensor {
          return tf.tanh(x);
        }
      }
      return Object.assign(tf.layers.activation({ name: 'last', activation: 'relu' }), {
        activation: new Own(),
      });
    },
    'a layer that calls its dropout as in inference': (tf) => {
      const layer = tf.layers.dropout({ rate: 0.5 });
      return Object.assign(doubling('Own')(tf), {
        layer,
        call: (x: Tensor[]) => tf.neg(layer.apply(x, { training: false }) as Tensor),
      });
    },
  };
  for (const [name, make] of Object.entries(layers))
    test(`runs in ${name}`, async () => void (await compareWithStock(make, name)));

  test('is not in a subclass that overrides nothing, which is composed', async () =>
    assert.ok(await compareWithStock(derived('conv2d', convolution, false), 'a subclass')));

  test("is not replaced in a recurrent cell's dropoutFunc", async () => {
    const make: MakeLayer = (tf) =>
      tf.layers.simpleRNN({
        name: 'last',
        units: 2,
        dropout: 0.5,
        dropoutFunc: (ones: Tensor) => tf.mul(ones, 3),
      });
    await compareWithStock(make, 'dropoutFunc', [3, 4]);
  });

  for (const [setting, example] of [
    ['kernelInitializer', (tf: Tf) => tf.initializers.ones()],
    ['kernelConstraint', (tf: Tf) => tf.constraints.nonNeg()],
  ] as const)
    test(`is refused in a ${setting}, unless the network only computes with stored weights`, async () => {
      const { tf } = await openJit();
      class Own extends (example(tf).constructor as new () => object) {
        apply(): Tensor {
          return tf.ones([6, 2]);
        }
      }
      const make: MakeLayer = () =>
        tf.layers.dense({ name: 'last', units: 2, [setting]: new Own() });
      await assert.rejects(networkOf(tf, make), /Lockstep does not (implement|support)/);
      (await networkOf(tf, make, inputShape, false)).dispose();
    });
});
