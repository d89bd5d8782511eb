/** Compares layers that Lockstep computes in its own way with TF.js's, in outputs and gradients. */
import assert from 'node:assert/strict';
import { defineRecipe, type LayersModel, type Tensor, type Tf } from '@lockstep/shared';
import { useRepairs } from '../../packages/tensorflow/src/load/use-repairs.ts';
import { buildNetworks } from '../../packages/worker/src/networks/networks.ts';
import { type ForwardPass, plainPass } from '../../packages/worker/src/networks/pass.ts';

type Node = ReturnType<Tf['input']>;
type Recurrent = ReturnType<Tf['layers']['lstm']>;

function createRandom(seed: number): () => number {
  let state = 1 + ((seed * 2_654_435_761) % 2_147_483_646);
  return () => (state = (state * 48_271) % 2_147_483_647) / 2_147_483_647;
}

export function randomRecurrentModel(tf: Tf, seed: number): LayersModel {
  const random = createRandom(seed);
  const pick = <const T>(...choices: T[]): T => choices[Math.floor(random() * choices.length)]!;
  const cellOptions = (name: string) => ({
    name,
    units: pick(1, 3, 4),
    activation: pick('tanh', 'tanh', 'relu', 'sigmoid', 'linear'),
    recurrentActivation: pick('hardSigmoid', 'sigmoid'),
    useBias: pick(true, true, false),
    dropout: pick(0, 0.3),
    recurrentDropout: pick(0, 0.3),
  });
  const form = (['plain', 'initialized', 'bidirectional', 'stacked'] as const)[seed % 4]!;
  const options = {
    returnSequences: pick(true, false),
    // In training, TF.js fails on a layer with initial states and several outputs.
    returnState: form !== 'initialized' && pick(true, false),
    goBackwards: pick(true, false),
  };
  const kind = (['lstm', 'gru', 'simpleRNN'] as const)[seed % 3]!;
  const layer: Recurrent =
    form === 'stacked'
      ? tf.layers.rnn({
          ...options,
          name: 'stack',
          cell: [
            tf.layers[`${kind}Cell`](cellOptions('lower')),
            tf.layers.lstmCell(cellOptions('upper')),
          ],
        })
      : tf.layers[kind]({ ...options, ...cellOptions('recurrent') });
  const input = tf.input({ shape: [pick(2, 4, 5), 2] });
  const x = pick(true, false) ? (tf.layers.masking({ name: 'mask' }).apply(input) as Node) : input;
  const flat = tf.layers.flatten({ name: 'flat' }).apply(input);
  const createStates = (): Node[] =>
    [layer.cell.stateSize]
      .flat()
      .map((units, index) => tf.layers.dense({ name: `state${index}`, units }).apply(flat) as Node);
  const outputs =
    form === 'bidirectional'
      ? tf.layers.bidirectional({ name: 'both', layer, mergeMode: pick('concat', 'sum') }).apply(x)
      : layer.apply(form === 'initialized' ? [x, ...createStates()] : x);
  return tf.model({ inputs: input, outputs: outputs as Node[] });
}

/**
 * Asserts that a model gives the same results with Lockstep's layers and with TF.js's, and leaks nothing.
 * Returns how many operations the tape has recorded in either way.
 */
export async function compareWithTfjs(
  tf: Tf,
  label: string,
  build: (tf: Tf) => LayersModel,
  hasPenalty = false,
): Promise<{ stock: number; own: number }> {
  useRepairs(tf);
  const recipe = defineRecipe({
    name: 'compared',
    batchSize: 3,
    epochs: 1,
    inputs: {},
    networks: { net: build },
    phases: [{ name: 'unused', updates: 'net', inputs: ['real'], loss: () => assert.fail() }],
    optimizers: { net: { kind: 'adam', learningRate: 1 } },
  });
  // A private run keeps TF.js's recurrent layers and relu6.
  async function compute(isPrivate: boolean) {
    const net = (await buildNetworks(tf, recipe, { isPrivate }))['net']!;
    const random = createRandom(1);
    const draw = (shape: readonly number[], low: number, high: number): Tensor =>
      tf.rand([...shape], () => low + (high - low) * random());
    const pass: ForwardPass = { ...plainPass, noise: (_, shape) => draw(shape, 0, 1) };
    const { numTensors } = tf.memory();
    const results: Float32Array[] = [];
    let operations = 0;
    tf.tidy(() => {
      const [, steps, width] = net.layers![0]!.batchInputShape as number[];
      // Some time steps are all zeros, for the mask. Others saturate gates.
      const input = tf.mul(
        draw([3, steps!, width!], -4, 4),
        tf.floor(draw([3, steps!, 1], 0.7, 1.7)),
      );
      const gradients = tf.grads((given, ...weights) => {
        const weightedSum = (x: Tensor): Tensor => {
          const outputs = [net.withWeights(weights, pass)(x)].flat();
          results.push(...outputs.map((each) => Float32Array.from(each.dataSync())));
          return tf.addN(outputs.map((each) => tf.sum(tf.mul(each, draw(each.shape, -1, 1)))));
        };
        const loss = weightedSum(given);
        operations = tf.engine().state.activeTape.length;
        if (!hasPenalty) return loss;
        // The second is written as with torch.autograd.grad, of a result that exists already.
        const slopes = [tf.grad(weightedSum)(given), tf.grad(() => loss)(given)];
        return tf.add(loss, tf.sum(tf.square(tf.stack(slopes))));
      })([input, ...net.manifest.parameters.map(({ shape }) => draw(shape, -1, 1))]);
      results.push(...gradients.map((each) => Float32Array.from(each.dataSync())));
    });
    const leaked = tf.memory().numTensors - numTensors;
    net.dispose();
    return { results, operations, leaked };
  }
  const stock = await compute(true);
  const own = await compute(false);
  assert.equal(own.leaked, 0, label);
  assert.deepEqual(
    own.results.map(({ length }) => length),
    stock.results.map(({ length }) => length),
    label,
  );
  stock.results.forEach((wanted, index) => {
    const error = Math.max(
      ...wanted.map((value, at) => Math.abs(value - own.results[index]![at]!)),
    );
    assert.ok(
      error <= 2e-5 * Math.max(1, ...wanted.map(Math.abs)),
      `${label}: result ${index} is off by ${error}`,
    );
  });
  return { stock: stock.operations, own: own.operations };
}
