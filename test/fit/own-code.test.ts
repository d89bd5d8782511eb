/** A script's own classes and losses: which of them keep a batch from being split, and that workers run them. */
import assert from 'node:assert/strict';
import { describe, test, type TestContext } from 'node:test';
import { fit } from '@lockstep/coordinator';
import type { LayersModel, Tensor } from '@tensorflow/tfjs';
import { assertClose, lockstep, normal, quiet, tf, twins, warningsOf } from './models.ts';

type Layer = LayersModel['layers'][number];

const shape = [2, 2, 3];
let ownLayers = 0;

function own(compute: (x: Tensor) => Tensor | Tensor[], outputs = 1): Layer {
  class Own extends tf.layers.Layer {
    static className = 'Own';
    override computeOutputShape(given: number[]) {
      return outputs === 1 ? given : Array<number[]>(outputs).fill(given);
    }
    override call(inputs: Tensor | Tensor[]) {
      return compute([inputs].flat()[0]!);
    }
  }
  return new Own({ name: `own${(ownLayers += 1)}` });
}

/** Trains a model, and returns the warning that its second worker stays idle. */
async function findObstacle(
  t: TestContext,
  layer: Layer,
  loss: unknown = 'meanSquaredError',
): Promise<string> {
  const warnings = warningsOf(t);
  const inputs = tf.input({ shape });
  const hidden = tf.layers.dense({ units: 3, activation: 'sigmoid' }).apply(inputs);
  const model = tf.model({ inputs, outputs: [layer.apply(hidden)].flat().at(-1) as never });
  model.compile({ optimizer: 'sgd', loss: loss as string });
  const samples = normal([8, ...shape], 1);
  await fit(model, samples, samples, { ...quiet, batchSize: 8, lockstep: { workers: 2 } });
  return /not known to be a mean.*/.exec(warnings())?.[0] ?? '';
}

describe('fit, with code that may combine samples', () => {
  const scale = (x: Tensor): Tensor => tf.div(x, tf.max(x));
  const mixing: Record<string, () => Layer> = {
    'divides by the maximum': () => own(scale),
    'subtracts the minimum': () => own((x) => tf.sub(x, tf.min(x))),
    'compares with the mean': () =>
      own((x) => tf.cast(tf.greater(x, tf.mean(x).round()), 'float32')),
    'scales only large numbers': () => own((x) => tf.div(x, tf.maximum(1, tf.max(tf.abs(x))))),
    'adds the mean times a weight that is still zero': () =>
      own((x) => tf.add(x, tf.mul(tf.mean(x), 0))),
    'mixes samples at random': () =>
      own((x) => tf.add(x, tf.mul(tf.reverse(x, 0), tf.randomUniform([1])))),
    'shuffles its samples': () =>
      own((x) => tf.gather(x, tf.topk(tf.randomUniform([x.shape[0]]), x.shape[0]).indices)),
    'mixes in its second output': () => own((x) => [x.clone(), scale(x)], 2),
    'has a field called layers': () => Object.assign(own(scale), { layers: 2 }),
    'is wrapped in timeDistributed': () => tf.layers.timeDistributed({ layer: own(scale) }),
  };
  for (const [name, make] of Object.entries(mixing))
    test(`does not split the batch of a layer that ${name}`, async (t) =>
      assert.match(await findObstacle(t, make()), /one worker computes each batch/));

  const separate: Record<string, (x: Tensor) => Tensor> = {
    "divides by each sample's maximum": (x) => tf.div(x, tf.max(x, [1, 2, 3], true)),
    'draws noise': (x) => tf.add(x, tf.randomNormal(x.shape)),
    'drops samples': (x) => tf.mul(x, tf.round(tf.randomUniform([x.shape[0], 1, 1, 1]))),
    'takes a logarithm': (x) => tf.log(x),
    'looks rows up': (x) => tf.mul(x, tf.gather(tf.tensor([1, 2]), tf.cast(x, 'int32'))),
  };
  for (const [name, compute] of Object.entries(separate))
    test(`splits the batch of a layer that ${name}`, async (t) =>
      assert.equal(await findObstacle(t, own(compute)), ''));

  const losses: Record<string, (target: Tensor, output: Tensor) => Tensor> = {
    output: (target, output) => tf.squaredDifference(target, scale(output)),
    target: (target, output) => tf.squaredDifference(tf.div(target, tf.min(target)), output),
  };
  for (const [name, loss] of Object.entries(losses))
    test(`does not split the batch of a loss that scales by an extreme ${name}`, async (t) =>
      assert.match(await findObstacle(t, tf.layers.reLU(), loss), /one worker computes/));
});

describe("fit, with a class that has the className of one of TensorFlow.js's", () => {
  class Halving extends tf.layers.Layer {
    static className = 'Dropout';
    override call(inputs: Tensor | Tensor[]) {
      return tf.mul([inputs].flat()[0]!, 0.5);
    }
  }
  const build = (...layers: Layer[]): LayersModel => {
    const model = tf.sequential({
      layers: [tf.layers.dense({ inputShape: [3], units: 1 }), ...layers],
    });
    model.compile({ optimizer: tf.train.sgd(0.1), loss: 'meanSquaredError' });
    return model;
  };
  const [x, y] = [normal([8, 3], 1), normal([8, 1], 2)];
  const args = { ...quiet, epochs: 2, batchSize: 4 };

  test("trains it beside the built-in class, and the script's next model with that alone", async () => {
    const builtIn = (): Layer => tf.layers.dropout({ rate: 0 });
    for (const make of [() => [new Halving({}), builtIn()], () => [builtIn()]]) {
      const [ours, theirs] = twins(() => build(...make()));
      assertClose(
        (await fit(ours, x, y, { ...args, lockstep })).history,
        (await theirs.fit(x, y, args)).history,
      );
    }
  });
});
