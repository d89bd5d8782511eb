/** Loops over models with frozen, shared and twice-applied layers give TensorFlow.js's numbers. */
import { test } from 'node:test';
import type { LayersModel, SymbolicTensor, Tensor } from '@tensorflow/tfjs';
import fc from 'fast-check';
import { trainOnBatch } from '@lockstep/coordinator';
import { isLong } from '../support/form.ts';
import { assertClose, lockstep, normal, tf, warningsOf, weightsOf } from './models.ts';

const width = 4;
type Layer = LayersModel['layers'][number];
type Call = (input: SymbolicTensor) => SymbolicTensor;

const apply = (layer: Layer, input: SymbolicTensor | SymbolicTensor[]): SymbolicTensor =>
  layer.apply(input) as SymbolicTensor;
const chain = (layers: readonly Layer[], input: SymbolicTensor): SymbolicTensor =>
  layers.reduce((tensor, layer) => apply(layer, tensor), input);
const normalization = (): Layer => tf.layers.batchNormalization({ momentum: 0.7 });

const middles = {
  none: () => [],
  normalized: () => [normalization()],
  'normalized at each position': () => [
    tf.layers.reshape({ targetShape: [2, 2] }),
    tf.layers.timeDistributed({ layer: normalization() }),
    tf.layers.flatten(),
  ],
} satisfies Record<string, () => Layer[]>;

/** The ways in which a model can hold a network's layers. */
const nestings = {
  layers: (layers) => (input) => chain(layers, input),
  sequential(layers) {
    const model = tf.sequential({ layers });
    return (input) => apply(model, input);
  },
  // TensorFlow.js calls a nested model once for each of its outputs.
  'two outputs'(layers) {
    const inputs = tf.input({ shape: [width] });
    const output = chain(layers, inputs);
    const model = tf.model({ inputs, outputs: [output, apply(tf.layers.softmax(), output)] });
    return (input) => apply(tf.layers.add(), apply(model, input));
  },
} satisfies Record<string, (layers: Layer[]) => Call>;

/** The outputs of the combined model, which trains `first`. */
const wirings = {
  gan: (first, second, input) => [second(first(input))],
  cycle: (first, second, input) => [second(first(input)), first(second(input))],
  twice: (first, second, input) => [second(first(first(input)))],
} satisfies Record<string, (first: Call, second: Call, input: SymbolicTensor) => SymbolicTensor[]>;

const keyOf = <Table extends object>(table: Table) =>
  fc.constantFrom(...(Object.keys(table) as (keyof Table)[]));
const network = fc.record({ middle: keyOf(middles), nesting: keyOf(nestings) });
const loop = fc.record({
  networks: fc.tuple(network, network),
  wiring: keyOf(wirings),
  isFrozen: fc.boolean(),
});
type Loop = typeof loop extends fc.Arbitrary<infer Value> ? Value : never;

/** Builds the model of the second network alone, and the combined one. */
function buildModels({ networks, wiring, isFrozen }: Loop): LayersModel[] {
  const [first, second] = networks.map(({ middle, nesting }, index) => {
    const dense = tf.layers.dense({
      inputShape: [width],
      units: width,
      activation: 'tanh',
      kernelInitializer: tf.initializers.glorotUniform({ seed: 1 + index }),
      kernelRegularizer: tf.regularizers.l2({ l2: 0.01 }),
    });
    const layers = [dense, ...middles[middle]()];
    return { layers, call: nestings[nesting](layers) };
  });
  const compile = (trainsSecond: boolean, wire: (input: SymbolicTensor) => SymbolicTensor[]) => {
    const inputs = tf.input({ shape: [width] });
    const model = tf.model({ inputs, outputs: wire(inputs) });
    for (const layer of second!.layers) layer.trainable = trainsSecond;
    model.compile({ optimizer: tf.train.momentum(0.05, 0.5), loss: 'meanSquaredError' });
    return model;
  };
  const combined = compile(!isFrozen, (input) => wirings[wiring](first!.call, second!.call, input));
  return [compile(true, (input) => [second!.call(input)]), combined];
}

async function runLoop(
  models: readonly LayersModel[],
  train: (model: LayersModel, x: Tensor, y: Tensor[]) => Promise<unknown>,
) {
  const losses = [];
  for (const [call, model] of [...models, ...models, ...models].entries()) {
    const targets = model.outputs.map((_, index) => normal([16, width], 100 + call + index));
    losses.push(await train(model, tf.add(normal([16, width], 1 + call), 0.5), targets));
  }
  return { losses, weights: models.map(weightsOf) };
}

test('a training loop over two models matches TensorFlow.js in losses, weights and moving averages', (t) => {
  warningsOf(t);
  const normalized = { middle: 'normalized', nesting: 'sequential' } as const;
  const examples: [Loop][] = [
    [{ networks: [normalized, normalized], wiring: 'cycle', isFrozen: true }],
  ];
  return fc.assert(
    fc.asyncProperty(loop, async (drawn) =>
      assertClose(
        await runLoop(buildModels(drawn), (...call) => trainOnBatch(...call, { lockstep })),
        await runLoop(buildModels(drawn), (model, x, y) => model.trainOnBatch(x, y)),
      ),
    ),
    { examples, numRuns: isLong ? 100 : 6, endOnFailure: true },
  );
});
