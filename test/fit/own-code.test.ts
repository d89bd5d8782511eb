/** A script's own classes and losses: which of them keep a batch from being split, and that workers run them. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { fit } from '@lockstep/coordinator';
import type { LayersModel, Tensor } from '@tensorflow/tfjs';
import { probeDivisibility } from '../../packages/coordinator/src/fit/differences.ts';
import type { Field } from '../../packages/coordinator/src/fit/rows.ts';
import { assertClose, lockstep, normal, quiet, tf, twins } from './models.ts';

type Layer = LayersModel['layers'][number];

/** Samples of this size from one distribution agree in every statistic, to three digits. */
const shape = [96, 96, 3];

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
  return new Own({});
}

function findObstacle(layer: Layer, loss: unknown = 'meanSquaredError'): string | undefined {
  const inputs = tf.input({ shape });
  const model = tf.model({ inputs, outputs: [layer.apply(inputs)].flat().at(-1) as never });
  model.compile({ optimizer: 'sgd', loss: loss as string });
  const fields = ['x0', 'y0'].map(
    (name) => ({ name, shape, dtype: 'float32' }) as unknown as Field,
  );
  return probeDivisibility(tf, model, fields, 8).obstacle;
}

describe('fit, with large samples', () => {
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
    test(`does not split the batch of a layer that ${name}`, () =>
      assert.match(findObstacle(make()) ?? '', /combines the samples of a batch/));

  test('always splits the batch of a layer whose noise often repeats by chance', () => {
    const dropsSamples = (x: Tensor) =>
      tf.mul(x, tf.round(tf.randomUniform([x.shape[0], 1, 1, 1])));
    for (let trial = 0; trial < 12; trial += 1)
      assert.equal(findObstacle(own(dropsSamples)), undefined);
  });

  const separate: Record<string, (x: Tensor) => Tensor> = {
    "divides by each sample's maximum": (x) => tf.div(x, tf.max(x, [1, 2, 3], true)),
    'draws noise': (x) => tf.add(x, tf.randomNormal(x.shape)),
    'takes a logarithm': (x) => tf.log(tf.sub(x, 0.5)),
    'looks rows up': (x) => tf.gather(tf.tensor([1, 2]), tf.cast(x, 'int32')),
  };
  for (const [name, compute] of Object.entries(separate))
    test(`splits the batch of a layer that ${name}`, () =>
      assert.equal(findObstacle(own(compute)), undefined));

  test('does not split the batch of a loss that scales by the largest output or target', () => {
    const plain = (): Layer => tf.layers.reLU();
    for (const loss of [
      (target: Tensor, output: Tensor) => tf.squaredDifference(target, scale(output)),
      (target: Tensor, output: Tensor) => tf.squaredDifference(scale(target), output),
    ])
      assert.match(findObstacle(plain(), loss) ?? '', /not a mean/);
  });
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
