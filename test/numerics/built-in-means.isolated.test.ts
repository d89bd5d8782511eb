/**
 * The models that must keep their shards: each is proved to be a mean over samples. Runs rely on this
 * for the built-in recipes. Large models are proved only with `jit`, which computes nothing for it.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, it } from 'node:test';
import { loadRecipe, recipeNames } from '@lockstep/models';
import {
  type Apply,
  defaultShardCount,
  findNormalizing,
  type LayersModel,
  mnistArguments,
  type Recipe,
  type Tensor,
  withAugmentation,
} from '@lockstep/shared';
import {
  furtherModels,
  recipeOf as recipeOfTutorial,
  tutorialModels,
} from '../../bench/tutorial-models.ts';
import { tinyConfig, writeTinyLlama } from '../../packages/models/src/families/llama/testing.ts';
import { writeTinyResNet } from '../../packages/models/src/families/resnet/testing.ts';
import { lossName } from '../../packages/worker/src/compute/inputs/tensors.ts';
import { proveSplit } from '../../packages/worker/src/compute/sample-flow/prove-split.ts';
import { openBases } from '../../packages/worker/src/networks/base.ts';
import { buildNetworks, manifestsOf } from '../../packages/worker/src/networks/networks.ts';
import { backend, openRecipe, recipeOf, tf } from './split-batches.ts';

const folder = mkdtempSync(join(tmpdir(), 'lockstep-means-'));
const baseFolders: Record<string, string> = {
  base: await writeTinyLlama(join(folder, 'llama')),
  resnet: await writeTinyResNet(join(folder, 'resnet')),
};
const skip = backend.jit === undefined && 'needs jit';

/** Checks every loss and metric of a recipe. Returns whether it has batch normalization. */
async function assertProved(recipe: Recipe): Promise<boolean> {
  const files = Object.keys(recipe.bases ?? {}).map((name) => [
    name,
    { files: [{ path: join(baseFolders[name]!, 'model.safetensors') }], config: tinyConfig },
  ]);
  const networks = {
    ...(await buildNetworks(tf, recipe, {}, backend.jit)),
    ...(await openBases(tf, Object.fromEntries(files), recipe.bases)),
  };
  const weights = Object.fromEntries(
    Object.entries(networks).map(([name, { frozen, manifest }]) => {
      const parameters = [...manifest.parameters, ...(manifest.state?.parameters ?? [])];
      const zeros = (shape: readonly number[]): Tensor =>
        backend.jit?.lazyZeros(shape) ?? tf.zeros([...shape]);
      return [name, frozen ?? parameters.map(({ shape }) => zeros(shape))];
    }),
  );
  const subjects = [
    ...recipe.phases.flatMap(({ isPerShard }, phase) => (isPerShard ? [] : { phase })),
    ...(recipe.evaluations ?? []).map((_, evaluation) => ({ evaluation })),
  ];
  const { batchSize } = recipe;
  const proofs = subjects.map((subject) =>
    proveSplit(
      backend,
      { tf, recipe, networks },
      weights,
      subject,
      batchSize,
      defaultShardCount(batchSize),
    ),
  );
  tf.dispose(Object.values(weights).flat());
  assert.deepEqual(
    proofs.flatMap(({ obstacles }) => Object.values(obstacles).filter(Boolean)),
    [],
  );
  return findNormalizing(manifestsOf(networks)).length > 0;
}

const number = { shape: [], dtype: 'float32', mean: 2, deviation: 1 };
const numbers = (names: string): object =>
  Object.fromEntries(names.split(' ').map((name) => [name, number]));
const classes = (count: number, ...shape: number[]): object => ({
  shape,
  dtype: 'int32',
  classes: count,
});
const chats = {
  data: { tokens: classes(272, 64), targets: classes(272, 16), indices: classes(64, 16) },
  base: { config: tinyConfig },
};
/** What recipes get beside the digits. */
const recipeArguments: Record<string, { readonly data?: object; readonly base?: object }> = {
  llama: chats,
  dpo: chats,
  'resnet-classifier': { base: { config: { num_features: 64 } } },
  stylegan: { data: { image: { shape: [64, 64, 3], range: [0, 1] } } },
  'head-on-base.mjs': chats,
  'cars.mjs': {
    data: { ...numbers('mpg cylinders displacement horsepower weight year'), origin: classes(3) },
  },
  'forecast.mjs': { data: numbers('past1 past2 past3 past4 ahead value') },
  'next-frames.mjs': { data: { clip: { shape: [128, 16, 3], range: [0, 1] } } },
};

async function load(name: string, source: string): Promise<Recipe> {
  const own = recipeArguments[name];
  const { recipe } = await loadRecipe(source, (settings) => {
    const digits = mnistArguments(settings);
    return { ...digits, ...own, data: { ...digits.data, ...own?.data } } as typeof digits;
  });
  return withAugmentation(recipe);
}

type Layer = ReturnType<typeof tf.layers.dense>;
type Node = ReturnType<typeof tf.input>;
const layerOf = (kind: string, options: object = {}): Layer =>
  (tf.layers as unknown as Record<string, (options: object) => Layer>)[kind]!({ ...options });

/** A recipe whose network has a dense layer, so that gradients pass through what follows it. */
function recipeAround(shape: number[], apply: (input: Node) => unknown): Recipe {
  function build(): LayersModel {
    const inputs = tf.input({ shape });
    const hidden = layerOf('dense', { units: shape.at(-1) }).apply(inputs) as Node;
    return tf.model({ inputs, outputs: apply(hidden) as Node });
  }
  const loss = ({ networks, x }: { networks: { net: Apply }; x: Tensor }): Tensor =>
    networks.net(x).square().mean();
  return {
    ...recipeOf(() => tf.scalar(0)),
    data: { x: { shape, dtype: 'float32' } },
    networks: { net: build },
    phases: [{ name: 'fit', updates: 'net', inputs: ['x'], loss }],
    evaluations: [],
  } as unknown as Recipe;
}

const convolution = { filters: 4, kernelSize: 3 };
const recurrent = { units: 8, recurrentInitializer: 'glorotUniform' };
const activations =
  'elu hardSigmoid relu relu6 selu sigmoid softmax softplus softsign tanh swish mish gelu gelu_new logSoftmax';
/** The shape of a sample, kinds of layers, and their options. */
const layers: readonly (readonly [number[], string, object?])[] = [
  ...activations
    .split(' ')
    .map((activation) => [[6], 'activation', { activation }] as [number[], string, object]),
  [[6], 'elu reLU leakyReLU prelu softmax thresholdedReLU layerNormalization batchNormalization'],
  [[6], 'dropout gaussianDropout alphaDropout', { rate: 0.3 }],
  [[6], 'gaussianNoise', { stddev: 0.1 }],
  [[6], 'repeatVector', { n: 32 }],
  [[6], 'reshape', { targetShape: [2, 3] }],
  [[6], 'dense', { units: 32, kernelRegularizer: 'l1l2' }],
  [[6], 'rescaling', { scale: 2, offset: 1 }],
  [[5, 4], 'spatialDropout1d', { rate: 0.3 }],
  [[5, 4], 'permute', { dims: [2, 1] }],
  [[5, 4], 'conv1d', convolution],
  [
    [5, 4],
    'flatten masking maxPooling1d averagePooling1d globalMaxPooling1d globalAveragePooling1d',
  ],
  [[5, 4], 'simpleRNN lstm gru', { ...recurrent, returnSequences: true, goBackwards: true }],
  [[5, 4], 'simpleRNN lstm gru', { ...recurrent, dropout: 0.2, recurrentDropout: 0.2 }],
  [[8, 8, 4], 'conv2d conv2dTranspose separableConv2d depthwiseConv2d', convolution],
  [[8, 8, 4], 'conv2d', { ...convolution, dilationRate: 2 }],
  [[8, 8, 4], 'conv2d', { ...convolution, dataFormat: 'channelsFirst' }],
  [[8, 8, 4], 'maxPooling2d averagePooling2d globalMaxPooling2d globalAveragePooling2d'],
  [[8, 8, 4], 'upSampling2d zeroPadding2d batchNormalization layerNormalization'],
  [[8, 8, 4], 'upSampling2d', { interpolation: 'bilinear' }],
  [[8, 8, 4], 'cropping2D', { cropping: 1 }],
  [[8, 8, 4], 'centerCrop', { height: 4, width: 4 }],
  [[4, 4, 4, 2], 'conv3d', convolution],
  [[4, 4, 4, 2], 'maxPooling3d averagePooling3d'],
  [[3, 6, 6, 2], 'convLstm2d', { ...convolution, ...recurrent, units: undefined, padding: 'same' }],
];
const lossNames = `meanSquaredError meanAbsoluteError meanAbsolutePercentageError hinge squaredHinge
  meanSquaredLogarithmicError categoricalHinge logcosh categoricalCrossentropy binaryCrossentropy
  sparseCategoricalCrossentropy kullbackLeiblerDivergence poisson cosineProximity`.split(/\s+/);

describe('the proof of a mean', () => {
  after(() => rmSync(folder, { recursive: true }));

  for (const name of recipeNames)
    it(
      `holds for the recipe ${name}`,
      { skip },
      async () => void (await assertProved(await load(name, name))),
    );

  const examples = join(import.meta.dirname, '../../examples');
  for (const name of readdirSync(examples).filter((each) => /\.(mjs|ts)$/.test(each)))
    if (/\bphases\b/.test(readFileSync(join(examples, name), 'utf8')))
      it(
        `holds for the example ${name}`,
        { skip },
        async () => void (await assertProved(await load(name, join(examples, name)))),
      );

  for (const [name, spec] of Object.entries({ ...tutorialModels, ...furtherModels }))
    it(`holds for the tutorial model ${name}`, { skip }, async () => {
      const normalizes = await assertProved(recipeOfTutorial(spec));
      assert.equal(normalizes, JSON.stringify(spec).includes('batchNormalization'));
    });

  for (const [shape, kinds, options = {}] of layers)
    it(`holds for ${kinds} ${JSON.stringify(options)} on [${shape.join()}]`, async () => {
      for (const kind of kinds.split(' ')) {
        const recipe = recipeAround(shape, (x) => layerOf(kind, options).apply(x));
        assert.equal(await assertProved(recipe), kind === 'batchNormalization', kind);
      }
    });

  it('holds for layers that merge tensors, or hold other layers', async () => {
    for (const kind of 'add average concatenate maximum minimum multiply dot'.split(' ')) {
      const merge = (x: Node): unknown =>
        layerOf(kind, kind === 'dot' ? { axes: 2 } : {}).apply([
          x,
          layerOf('elu').apply(x) as Node,
        ]);
      await assertProved(recipeAround([5, 4], merge));
    }
    for (const kind of ['bidirectional', 'timeDistributed']) {
      const inner = (): Layer => layerOf(kind === 'bidirectional' ? 'lstm' : 'dense', recurrent);
      await assertProved(recipeAround([5, 4], (x) => layerOf(kind, { layer: inner() }).apply(x)));
    }
  });

  // Sequences of three time steps are traced whole, and longer ones are abridged.
  it('holds for long sequences, with as many operations as for short ones', async (t) => {
    const sequences = { ...recurrent, returnSequences: true };
    const models: ((x: Node) => unknown)[] = [
      (x) => layerOf('lstm', recurrent).apply(x),
      (x) => layerOf('gru', sequences).apply(layerOf('masking').apply(x)),
      (x) => layerOf('bidirectional', { layer: layerOf('lstm', sequences) }).apply(x),
      (x) => {
        const [, ...initialState] = layerOf('lstm', { ...sequences, returnState: true }).apply(
          x,
        ) as Node[];
        return layerOf('lstm', sequences).apply(x, { initialState });
      },
    ];
    const { mock } = t.mock.method(tf.engine(), 'runKernel');
    for (const model of models) {
      const operations = [];
      for (const steps of [3, 32, 100]) {
        mock.resetCalls();
        await assertProved(recipeAround([steps, 4], model));
        operations.push(mock.callCount());
      }
      assert.ok(operations[1]! > 0);
      assert.equal(operations[2], operations[1]);
    }
  });

  const unsplittable: Record<string, (x: Tensor, count: number) => Tensor> = {
    'are the samples': (x) => x.reshape([1, -1, 4]),
    'are as many as the samples': (_, count) => tf.ones([1, count, 4]),
    "end in a sample's place": (_, count) =>
      tf.concat([tf.ones([count, 3, 4]), tf.range(0, 4 * count).reshape([count, 1, 4])], 1),
  };
  for (const [name, sequenceOf] of Object.entries(unsplittable))
    it(`fails for a recurrent layer whose time steps ${name}`, async () => {
      const lstm = (): Layer => layerOf('lstm', { ...recurrent, inputShape: [null, 4] });
      const loss = ({ networks: { net }, x }: { networks: { net: Apply }; x: Tensor }): Tensor =>
        net(sequenceOf(x, x.shape[0])).add(net(x)).square().mean();
      const { prove } = await openRecipe({
        ...recipeAround([5, 4], (x) => x),
        networks: { net: () => tf.sequential({ layers: [lstm()] }) },
        phases: [{ name: 'fit', updates: 'net', inputs: ['x'], loss }],
      } as unknown as Recipe);
      for (const batchSize of [4, 16])
        assert.match(prove(batchSize, 4).obstacles[lossName] ?? 'proved', /sample|batch size/);
    });

  it('holds for the losses that compile takes by name', async () => {
    for (const loss of lossNames) {
      const inputs = tf.input({ shape: [4] });
      const model = tf.model({
        inputs,
        outputs: layerOf('dense', { units: 3 }).apply(inputs) as Node,
      });
      model.compile({ optimizer: 'sgd', loss });
      const [compute] = model.lossFunctions;
      await assertProved(
        recipeOf(({ net, x, y, label }) =>
          compute!(loss.startsWith('sparse') ? label.toFloat() : y, net(x).softmax()).mean(),
        ),
      );
    }
  });

  it('holds for tf.losses, also with sample weights', async () => {
    const { computeWeightedLoss: _, cosineDistance: __, ...losses } = tf.losses;
    for (const compute of Object.values(losses)) {
      await assertProved(recipeOf(({ net, x, y }) => compute(y, net(x))));
      const weightsOf = (mask: Tensor): Tensor =>
        mask.sum(1, compute !== losses.softmaxCrossEntropy);
      await assertProved(recipeOf(({ net, x, y, mask }) => compute(y, net(x), weightsOf(mask))));
    }
  });
});
