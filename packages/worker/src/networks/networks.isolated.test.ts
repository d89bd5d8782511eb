import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { describe, test } from 'node:test';
import type { LayersModel, Recipe, Tensor, Tf } from '@lockstep/shared';
import type { SymbolicTensor } from '@tensorflow/tfjs';
import { buildTrained, matchNames, builtInRecipe } from '@lockstep/models';
import { LockstepError } from '@lockstep/shared';
import { buildNetworks, manifestsOf } from './networks.ts';
import { inferencePass } from './pass.ts';

const tf = createRequire(import.meta.url)('@tensorflow/tfjs') as Tf;
await tf.setBackend('cpu');

/** A recipe with one network; nothing but `name` and `networks` is read when networks are built. */
function withNetwork(build: (tf: Tf) => unknown): Recipe {
  return { name: 'test', networks: { net: build as (tf: Tf) => LayersModel } } as unknown as Recipe;
}

function dense(options: object): ReturnType<Tf['layers']['dense']> {
  return tf.layers.dense({ units: 2, name: 'only', inputShape: [3], ...options });
}

const { layers } = tf;
type Layer = Parameters<LayersModel['layers']['push']>[0];
const stack = (...more: Layer[]): LayersModel => tf.sequential({ layers: [dense({}), ...more] });

const refused: Record<string, { build: (library: Tf) => unknown; says: RegExp }> = {
  state: {
    build: () =>
      tf.sequential({
        layers: [
          layers.simpleRNN({ units: 2, name: 'loop', stateful: true, batchInputShape: [2, 3, 1] }),
        ],
      }),
    says: /layer 'loop' \(SimpleRNN\) keeps state between batches/,
  },
  'a network that is all frozen': {
    build: () => tf.sequential({ layers: [dense({ trainable: false })] }),
    says: /has no trainable weights: remove trainable: false\. To freeze the network, let no phase update it/,
  },
  'weights of its own making': {
    build: () => {
      const model = tf.sequential({ layers: [dense({})] });
      model.setWeights([tf.ones([3, 2]), tf.ones([2])]);
      return model;
    },
    says: /sets the weight 'only\/kernel' itself, but weights come from the coordinator: .* --init-from model\.json/,
  },
  'weights that a layer is given': {
    build: () => tf.sequential({ layers: [dense({ weights: [tf.ones([3, 2]), tf.ones([2])] })] }),
    says: /sets the weight 'only\/kernel' itself/,
  },
  'a promise that is broken': {
    build: () => Promise.reject(new Error('no such model')),
    says: /network 'net' cannot be built: no such model/,
  },
  'a builder that loads a file': {
    build: () => tf.loadLayersModel('file:///nowhere/model.json'),
    says: /cannot be built: fetch failed\. It loads a file: build the layers only .*--init-from model\.json/,
  },
  'shared names': {
    build: () =>
      tf.sequential({
        layers: [
          tf.sequential({ layers: [dense({ units: 3 })] }),
          tf.sequential({ layers: [dense({})] }),
        ],
      }),
    says: /two parameters named 'only\/kernel'/,
  },
  'an initializer that cannot be drawn': {
    build: () => stack(layers.dense({ units: 3, name: 'square', kernelInitializer: 'identity' })),
    says: /layer 'square' initializes 'kernel' \[2, 3\] with Identity, .* glorotNormal/,
  },
  'a regularizer of activity': {
    build: () => tf.sequential({ layers: [dense({ activityRegularizer: 'l1l2' })] }),
    says: /cannot be built: .*activity regularizer/,
  },
  'a constraint along an axis that is not there': {
    build: () =>
      tf.sequential({ layers: [dense({ biasConstraint: tf.constraints.unitNorm({ axis: 1 }) })] }),
    says: /layer 'only' has a constraint on 'bias' .* nonNeg, unitNorm, maxNorm, minMaxNorm/,
  },
  'no weights': {
    build: () => tf.sequential({ layers: [layers.flatten({ inputShape: [2, 2] })] }),
    says: /has no parameters/,
  },
  'no layers': {
    build: () => tf.sequential(),
    says: /has no layers, or no input shape: .*inputShape/,
  },
  'no input shape': {
    build: () => tf.sequential({ layers: [layers.dense({ units: 2, name: 'lost' })] }),
    says: /cannot be built: .*inputShape/,
  },
  'something else': {
    build: () => ({ predict: () => 1 }),
    says: /is not a model: .* tf\.sequential or tf\.model/,
  },
  'a builder that throws': {
    build: () => tf.sequential({ layers: [dense({ units: -1 })] }),
    says: /network 'net' cannot be built: /,
  },
};

const freezing: Record<string, (build: (options: object) => LayersModel) => LayersModel> = {
  'trainable: false of a layer': (build) => build({ trainable: false }),
  'trainable = false, after it is built': (build) => {
    const model = build({});
    (model.layers[0] as LayersModel).layers[0]!.trainable = false;
    return model;
  },
  'trainable = false of a model within': (build) => {
    const model = build({});
    (model.layers[0] as LayersModel).trainable = false;
    return model;
  },
};

describe('building networks', () => {
  test("gan's manifest lists every parameter contiguously, in layer order", async () => {
    const networks = await buildNetworks(tf, builtInRecipe('gan'));
    const { generator, discriminator } = manifestsOf(networks);
    assert.deepEqual(
      generator!.parameters.map(({ name, shape }) => [name, ...shape].join(' ')),
      [
        'hidden1/kernel 100 128',
        'hidden1/bias 128',
        'hidden2/kernel 128 256',
        'hidden2/bias 256',
        'hidden3/kernel 256 512',
        'hidden3/bias 512',
        'output/kernel 512 784',
        'output/bias 784',
      ],
    );
    let offset = 0;
    for (const parameter of discriminator!.parameters) {
      assert.equal(parameter.offset, offset);
      offset += parameter.shape.reduce((product, dimension) => product * dimension, 1);
    }
    assert.equal(discriminator!.length, offset);
    assert.equal(generator!.length + discriminator!.length, 1_146_001);
    assert.deepEqual(discriminator!.parameters[1]!.initializer, { kind: 'constant', value: 0 });
    for (const network of Object.values(networks)) network.dispose();
  });

  test('a manifest does not depend on what the process has built before', async () => {
    const unnamed = withNetwork((library) => {
      const input = library.input({ shape: [3] });
      const hidden = library.layers
        .leakyReLU()
        .apply(library.layers.dense({ units: 2, name: 'first' }).apply(input));
      return library.model({
        inputs: input,
        outputs: library.layers.dense({ units: 1, name: 'last' }).apply(hidden) as never,
      });
    });
    const first = manifestsOf(await buildNetworks(tf, unnamed));
    await buildNetworks(tf, builtInRecipe('gan'));
    assert.deepEqual(manifestsOf(await buildNetworks(tf, unnamed)), first);
    assert.match(JSON.stringify(first), /leaky_re_lu_LeakyReLU1/);
  });

  test('weights of unnamed layers are named alike in the manifest, its topology and a rebuilt network', async () => {
    const build = (): LayersModel => {
      const inner = tf.sequential({ layers: [layers.dense({ units: 2, inputShape: [2] })] });
      const input = tf.input({ shape: [3, 1] });
      const outputs = [
        layers.timeDistributed({ layer: layers.dense({ units: 1 }) }),
        layers.bidirectional({ layer: layers.gru({ units: 1 }) }),
        inner,
        layers.batchNormalization(),
        layers.dense({ units: 1, name: 'end' }),
      ].reduce((x, layer) => layer.apply(x) as SymbolicTensor, input);
      return tf.model({ inputs: input, outputs });
    };
    const { net } = await buildNetworks(tf, withNetwork(build));
    const { manifest } = net!;
    assert.deepEqual((await buildNetworks(tf, withNetwork(build)))['net']!.manifest, manifest);
    const all = [...manifest.parameters, ...manifest.state!.parameters];
    assert.deepEqual(
      [...new Set(all.map(({ name }) => name.replace(/\/\w+$/, '')))],
      [
        'time_distributed_TimeDistributed1',
        'bidirectional_Bidirectional1/forward_gru_GRU1',
        'bidirectional_Bidirectional1/backward_gru_GRU1',
        'dense_Dense2',
        'batch_normalization_BatchNormalization1',
        'end',
      ],
    );
    const weights = Object.fromEntries(
      all.map(({ name, shape }, index) => [name, tf.ones([...shape]).mul((index + 1) / 20)]),
    );
    const loaded = await tf.models.modelFromJSON({ modelTopology: manifest.topology } as never);
    loaded.loadWeights(weights);
    const input = tf.ones([1, 3, 1]);
    const wanted = net!.withWeights(Object.values(weights), inferencePass)(input).dataSync();
    for (const model of [loaded, await buildTrained(tf, build, weights)])
      assert.deepEqual((model.predict(input) as Tensor).dataSync(), wanted);
  });

  test('a named bidirectional layer has the same names in every build, and takes those of 0.15.0', async () => {
    const build = (): LayersModel => {
      const layer = layers.lstm({ units: 1 });
      return tf.sequential({
        layers: [layers.bidirectional({ name: 'both', inputShape: [3, 1], layer })],
      });
    };
    build().dispose();
    const { manifest } = (await buildNetworks(tf, withNetwork(build)))['net']!;
    assert.equal(manifest.parameters[0]!.name, 'both/forward_lstm_LSTM1/kernel');
    const former = manifest.parameters.map((each) => ({
      ...each,
      name: each.name.replace('LSTM1', 'LSTM12'),
    }));
    const weights = Object.fromEntries(
      former.map(({ name, shape }) => [name, tf.ones([...shape])]),
    );
    const rebuilt = await buildTrained(tf, build, weights);
    assert.deepEqual([...rebuilt.getWeights()[0]!.dataSync()], [1, 1, 1, 1]);
    const given = former.map(({ name, shape }) => ({ name, shape, values: new Float32Array() }));
    assert.deepEqual([...matchNames(given, manifest).values()], given);
  });

  test('a layer may take one tensor twice, which a later layer reads too', async () => {
    const build = (): LayersModel => {
      const input = tf.input({ shape: [3] });
      const sum = layers.dense({ units: 1, useBias: false }).apply(input) as SymbolicTensor;
      const square = layers.multiply().apply([sum, sum]) as SymbolicTensor;
      return tf.model({
        inputs: input,
        outputs: layers.add().apply([square, sum]) as SymbolicTensor,
      });
    };
    const nested = (): LayersModel => tf.sequential({ layers: [build()] });
    const [kernel, input] = [tf.ones([3, 1]), tf.ones([1, 3])];
    for (const each of [build, nested]) {
      const { net } = await buildNetworks(tf, withNetwork(each));
      const rebuilt = await buildTrained(tf, each, { 'dense_Dense1/kernel': kernel.clone() });
      const before = tf.memory().numTensors;
      const outputs = [
        net!.withWeights([kernel], inferencePass)(input),
        rebuilt.predict(input) as Tensor,
      ];
      assert.deepEqual(
        outputs.map((output) => output.arraySync()),
        [[[12]], [[12]]],
      );
      assert.equal(tf.memory().numTensors, before + 2);
    }
  });

  test('keeps explicit layer names that look auto-generated', async () => {
    const named = (library: Tf): LayersModel =>
      library.sequential({
        layers: [
          library.layers.dense({ units: 2, name: 'dense_Dense7', inputShape: [3] }),
          library.layers.dense({ units: 1, name: 'dense_Dense3' }),
        ],
      });
    const json = JSON.parse(named(tf).toJSON() as unknown as string) as object;
    for (const build of [
      named,
      (library: Tf) => library.models.modelFromJSON({ modelTopology: json } as never),
    ]) {
      const { parameters, topology } = manifestsOf(await buildNetworks(tf, withNetwork(build)))[
        'net'
      ]!;
      const names = parameters.map(({ name }) => name);
      assert.deepEqual(names, [
        'dense_Dense7/kernel',
        'dense_Dense7/bias',
        'dense_Dense3/kernel',
        'dense_Dense3/bias',
      ]);
      assert.match(JSON.stringify(topology), /dense_Dense7.*dense_Dense3/);
    }
  });

  test('the topology loads with tf.loadLayersModel', async () => {
    const { discriminator } = await buildNetworks(tf, builtInRecipe('gan'));
    const { topology, parameters, length } = discriminator!.manifest;
    const flat = new Float32Array(length).fill(0.01);
    const weightSpecs = parameters.map(({ name, shape }) => ({
      name,
      shape: [...shape],
      dtype: 'float32' as const,
    }));
    const loaded = await tf.loadLayersModel(
      tf.io.fromMemory({ modelTopology: topology, weightSpecs, weightData: flat.buffer }),
    );
    const input = tf.linspace(-1, 1, 784).reshape([1, 784]);
    const ours = discriminator!.withWeights(discriminator!.split(flat))(input);
    assert.deepEqual((loaded.predict(input) as typeof ours).dataSync(), ours.dataSync());
  });

  test('a network is a pure, differentiable function of its weight tensors', async () => {
    const { net } = await buildNetworks(
      tf,
      withNetwork(() => tf.sequential({ layers: [dense({})] })),
    );
    const one = net!.split(new Float32Array(8).fill(1));
    const two = net!.split(new Float32Array(8).fill(2));
    const input = tf.ones([1, 3]);
    assert.deepEqual([...net!.withWeights(one)(input).dataSync()], [4, 4]);
    assert.deepEqual([...net!.withWeights(two)(input).dataSync()], [8, 8]);
    assert.deepEqual(
      [...net!.withWeights(one)(input).dataSync()],
      [4, 4],
      'the first weights are unchanged',
    );
    const grads = tf.grads((...weights) => net!.withWeights(weights)(input).sum())(one);
    assert.deepEqual(
      grads.map((grad) => [...grad.dataSync()]),
      [Array(6).fill(1), [1, 1]],
    );
  });

  test('a network restores its weights when a call throws', async () => {
    const { net } = await buildNetworks(
      tf,
      withNetwork(() => tf.sequential({ layers: [dense({})] })),
    );
    const weights = net!.split(new Float32Array(8).fill(1));
    assert.throws(() => net!.withWeights(weights)(tf.ones([1, 5])));
    weights.forEach((tensor) => tensor.dispose());
    assert.deepEqual(
      [
        ...net!
          .withWeights(net!.split(new Float32Array(8)))(tf.ones([1, 3]))
          .dataSync(),
      ],
      [0, 0],
    );
    assert.throws(() => net!.split(new Float32Array(7)), /7 elements, but the network has 8/);
  });

  test('supports async builders, also concurrently', async () => {
    const topology = {
      modelTopology: JSON.parse(
        tf.sequential({ layers: [dense({})] }).toJSON() as unknown as string,
      ) as never,
    };
    const recipes = [1, 2].map(() =>
      withNetwork((library) => library.models.modelFromJSON(topology)),
    );
    for (const { net } of await Promise.all(recipes.map((recipe) => buildNetworks(tf, recipe)))) {
      const weights = net!.split(new Float32Array(8).fill(1));
      assert.deepEqual(
        [
          ...net!
            .withWeights(weights)(tf.ones([1, 3]))
            .dataSync(),
        ],
        [4, 4],
      );
      assert.equal(net!.manifest.parameters[0]!.initializer.kind, 'truncated-normal');
    }
  });

  test('dispose leaves no tensor', async () => {
    const before = tf.memory().numTensors;
    const networks = await buildNetworks(tf, builtInRecipe('gan-seed'));
    assert.ok(tf.memory().numTensors > before);
    for (const network of Object.values(networks)) network.dispose();
    assert.equal(tf.memory().numTensors, before);
  });

  test('constraints of layers are in the manifest', async () => {
    const build = (): LayersModel =>
      tf.sequential({
        layers: [
          dense({
            kernelConstraint: tf.constraints.maxNorm({ maxValue: 3, axis: -1 }),
            biasConstraint: 'nonNeg',
          }),
        ],
      });
    const { net } = await buildNetworks(tf, withNetwork(build));
    assert.deepEqual(
      net!.manifest.parameters.map(({ constraint }) => constraint),
      [{ kind: 'norm', min: 0, max: 3, rate: 1, axis: 1 }, { kind: 'non-negative' }],
    );
  });

  for (const [what, { build, says }] of Object.entries(refused)) {
    test(`refuses ${what} in one sentence`, async () => {
      await assert.rejects(buildNetworks(tf, withNetwork(build)), (error) => {
        assert.ok(error instanceof LockstepError, String(error));
        assert.equal(error.code, 'recipe-invalid');
        assert.match(error.message, /^Recipe 'test', network 'net'/);
        assert.match(error.message, says);
        return true;
      });
    });
  }

  for (const [how, freeze] of Object.entries(freezing)) {
    test(`${how} moves weights from the parameters to the state`, async () => {
      const build = (options: object): LayersModel =>
        tf.sequential({
          layers: [
            tf.sequential({ layers: [dense(options)] }),
            layers.dense({ units: 1, name: 'head' }),
          ],
        });
      const { net } = await buildNetworks(
        tf,
        withNetwork(() => freeze(build)),
      );
      const { parameters, state } = net!.manifest;
      assert.deepEqual(
        parameters.map(({ name }) => name),
        ['head/kernel', 'head/bias'],
      );
      assert.deepEqual(
        state!.parameters.map(({ name, offset, frozen }) => [name, offset, frozen]),
        [
          ['only/kernel', 0, true],
          ['only/bias', 6, true],
        ],
      );
    });
  }

  test('refuses a model that is built once and handed out twice', async () => {
    const model = tf.sequential({ layers: [dense({})] });
    await assert.rejects(
      buildNetworks(
        tf,
        withNetwork(() => model),
      ),
      /parameter 'only\/kernel' that belongs to another model: .* build a new model/,
    );
  });

  test('a network takes and returns several tensors, and checks their count', async () => {
    const { net } = await buildNetworks(
      tf,
      withNetwork(() => {
        const inputs = [
          tf.input({ shape: [1], name: 'first' }),
          tf.input({ shape: [3], name: 'second' }),
        ];
        const both = layers.concatenate().apply(inputs) as ReturnType<Tf['input']>;
        const outputs = [2, 1].map((units) =>
          layers.dense({ name: `units${units}`, units, kernelInitializer: 'ones' }).apply(both),
        );
        return tf.model({ inputs, outputs: outputs as never });
      }),
    );
    const apply = net!.withWeights(net!.split(new Float32Array(net!.manifest.length).fill(1)));
    const [two, one] = apply<[Tensor, Tensor]>(tf.ones([5, 1]), tf.ones([5, 3]));
    assert.deepEqual(
      [two.shape, one.shape],
      [
        [5, 2],
        [5, 1],
      ],
    );
    assert.equal(one.dataSync()[0], 5);
    assert.throws(
      () => apply(tf.ones([5, 4])),
      /network 'net' takes 2 tensors \(first \[n, 1\], second \[n, 3\]\), not 1/,
    );
    assert.throws(
      () => apply([tf.ones([5, 1]), tf.ones([5, 3])] as never),
      /not a list or options: call it as networks\.net\(tensor, tensor\)/,
    );
    assert.throws(
      () => apply(tf.ones([5]), tf.ones([5, 3])),
      /\. Network 'net' takes first \[n, 1\], second \[n, 3\], and was given \[5\], \[5, 3\]$/,
    );
  });

  test('exposes by name the weight tensors that receive gradients', async () => {
    const { net } = await buildNetworks(
      tf,
      withNetwork(() => tf.sequential({ layers: [dense({})] })),
    );
    const weights = net!.split(new Float32Array(8).fill(3));
    const apply = net!.withWeights(weights);
    assert.deepEqual(Object.keys(apply.weights), ['only/kernel', 'only/bias']);
    assert.equal(apply.weights['only/kernel'], weights[0]);
    const grads = tf.grads((...inputs) =>
      tf.sum(tf.square(net!.withWeights(inputs).weights['only/kernel']!)),
    )(weights.slice(0, 1));
    assert.deepEqual([...grads[0]!.dataSync()], Array(6).fill(6));
  });

  test("a network's penalty is the sum of its layers' regularizers", async () => {
    const { net, ...others } = await buildNetworks(tf, {
      name: 'test',
      networks: {
        net: () =>
          tf.sequential({
            layers: [
              dense({
                kernelRegularizer: tf.regularizers.l1l2({ l1: 0.5, l2: 0.25 }),
                biasRegularizer: tf.regularizers.l2({ l2: 2 }),
              }),
            ],
          }),
        plain: () => tf.sequential({ layers: [dense({})] }),
      },
    } as unknown as Recipe);
    const penalty = net!.penalty(net!.split(Float32Array.of(1, -1, 1, -1, 2, -2, 3, 0)));
    assert.equal(penalty!.dataSync()[0], 0.5 * 8 + 0.25 * 12 + 2 * 9);
    assert.equal(others['plain']!.penalty(others['plain']!.split(new Float32Array(8))), undefined);
  });

  test('an embedding matches TF.js, and refuses an invalid index', async () => {
    const build = (): LayersModel =>
      tf.sequential({
        layers: [layers.embedding({ name: 'words', inputDim: 4, outputDim: 2, inputLength: 3 })],
      });
    const { net } = await buildNetworks(tf, withNetwork(build));
    const stock = build();
    const table = tf.tensor2d([0, 1, 2, 3, 4, 5, 6, 7], [4, 2]);
    stock.setWeights([table]);
    const indices = tf.tensor2d(
      [
        [3, 0, 3],
        [1, 2, 0],
      ],
      [2, 3],
      'int32',
    );
    const ours = net!.withWeights([table]);
    assert.deepEqual(ours(indices).arraySync(), (stock.predict(indices) as Tensor).arraySync());
    const others = tf.tensor2d([[9, -1, 1]], [1, 3], 'int32');
    assert.throws(() => ours(others), /index 9, and takes only 0 to 3/);
    const grad = tf.grad((weights) => net!.withWeights([weights])(indices).sum())(table);
    assert.deepEqual([...grad.dataSync()], [2, 2, 1, 1, 1, 1, 2, 2]);
  });
});
