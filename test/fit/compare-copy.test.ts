/** The check of the workers' copy by itself, on copies that are spoiled on purpose. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { LayersModel, Tensor } from '@tensorflow/tfjs';
import { checkCopy, compareCopy } from '../../packages/coordinator/src/fit/checks/compare-copy.ts';
import { writeModel } from '../../packages/coordinator/src/fit/copy/model-recipe.ts';
import type { Field } from '../../packages/coordinator/src/fit/script/rows.ts';
import { dense, tf, weightsOf } from './models.ts';

const fields: Field[] = [
  {
    name: 'x0',
    shape: [3],
    dtype: 'float32',
    values: Float32Array.from({ length: 24 }, (_, at) => at / 24),
  },
  { name: 'y0', shape: [1], dtype: 'float32', values: new Float32Array(8) },
];

/** Each of its numbers occurs once in the copy, and none shows in the first loss outside of training. */
function build(): LayersModel {
  const numbers = {
    inTraining: 0.111,
    ofGradient: 0.222,
    ofAnchor: 0.333,
    ofPenalty: 0.444,
    ofMetric: 0.555,
  };
  const reverse = tf.customGrad((x) => ({
    value: tf.clone(x as Tensor),
    gradFunc: (dy: Tensor) => tf.mul(dy, numbers.ofGradient),
  }));
  class Own extends tf.layers.Layer {
    static className = 'Own';
    override call([x]: Tensor[], { training }: { training?: boolean }) {
      return reverse(tf.mul(x!, training === true ? numbers.inTraining : 1));
    }
  }
  const first = tf.layers.dense({ name: 'first', inputShape: [3], units: 4 });
  const layers = [
    first,
    new Own({ name: 'own' }),
    tf.layers.batchNormalization(),
    tf.layers.dropout({ rate: 0.375 }),
  ];
  const model = tf.sequential({ layers: [...layers, tf.layers.dense({ units: 1 })] });
  const { name } = first.weights[1]!;
  const biases = () =>
    first.weights.filter((weight) => weight.name === name).map((weight) => weight.read());
  first.addLoss(() => tf.mul(tf.sum(first.weights[1]!.read()), numbers.ofPenalty));
  model.compile({
    optimizer: 'sgd',
    loss: (target: Tensor, output: Tensor) =>
      biases().reduce(
        (sum, bias) => sum.add(bias.square().sum().mul(numbers.ofAnchor)),
        tf.squaredDifference(target, output),
      ),
    metrics: [
      function scaled(_: Tensor, output: Tensor) {
        return output.mul(numbers.ofMetric);
      },
    ],
  });
  return Reflect.get(model, 'model') as LayersModel;
}

function compareSpoiled(from: string | RegExp, to: string): void {
  const model = build();
  const written = writeModel(tf, model);
  const script = JSON.parse(
    JSON.stringify(written.script).replace(from, to),
  ) as typeof written.script;
  compareCopy({ tf, model, fields, batchSize: 8 }, () => ({ ...written, script }));
}

function endingIn(layer: LayersModel['layers'][number]): LayersModel {
  const model = tf.sequential({ layers: [tf.layers.dense({ inputShape: [3], units: 1 }), layer] });
  model.compile({ optimizer: 'sgd', loss: 'meanSquaredError' });
  return Reflect.get(model, 'model') as LayersModel;
}

describe('the check of a copy', () => {
  test('passes a true copy, and leaves the model and the tensors as they were', () => {
    const model = build();
    const weights = weightsOf(model);
    const { numTensors } = tf.memory();
    checkCopy({ tf, model, fields, batchSize: 8 });
    assert.deepEqual(weightsOf(model), weights);
    assert.equal(tf.memory().numTensors, numTensors);
  });

  for (const [what, from, to, message] of [
    ['a factor that only training has', '0.111', '0.1110001', /in the layer 'own' .*\(Multiply\)/],
    ['a custom gradient', '0.222', '0.2220001', /in a custom gradient in the layer 'own'/],
    ['a term that is still zero', '0.333', '0.3330001', /a term in the loss/],
    ['a penalty that is still zero', '0.444', '0.4440001', /in the layers' penalties/],
    ['a metric', '0.555', '0.5550001', /in the metric 'scaled'/],
    ['the rate of a dropout', '0.375', '0.376', /in the layer 'dropout_Dropout\d+'/],
    [
      "a weight's name",
      /"name":"first\/bias/,
      '"name":"other',
      /Square of the weight 'first\/bias'/,
    ],
  ] as const)
    test(`names ${what} that differs`, () =>
      assert.throws(() => compareSpoiled(from, to), { code: 'recipe-invalid', message }));

  test('computes nothing for stock layers and losses', (t) => {
    const model = Reflect.get(
      dense(() => tf.train.sgd(0.1)),
      'model',
    ) as LayersModel;
    const runKernel = t.mock.method(tf.engine(), 'runKernel');
    checkCopy({ tf, model, fields, batchSize: 8 });
    assert.equal(runKernel.mock.callCount(), 0);
  });

  test('makes room for a large constant that only inference reads', () => {
    const table = tf.ones([600, 600]);
    class Lookup extends tf.layers.Layer {
      static className = 'Lookup';
      override call([x]: Tensor[], { training }: { training?: boolean }) {
        return tf.mul(x!, training === true ? 1 : tf.slice(table, 0, [1, 1]));
      }
    }
    const model = endingIn(new Lookup({}));
    assert.ok(writeModel(tf, model).lacksData);
    checkCopy({ tf, model, fields, batchSize: 8 });
    assert.ok(!writeModel(tf, model).lacksData);
  });

  test('passes a wrapper of a method of TensorFlow.js, unless it changes the result', (t) => {
    const elu = tf.layers.elu();
    const prototype = Object.getPrototypeOf(elu) as typeof elu;
    const { call } = prototype;
    t.after(() => (prototype.call = call));
    let isNegating = false;
    prototype.call = function (...given) {
      const output = call.apply(this, given) as Tensor;
      return isNegating ? tf.neg(output) : output;
    };
    const model = endingIn(elu);
    checkCopy({ tf, model, fields, batchSize: 8 });
    isNegating = true;
    assert.throws(
      () => checkCopy({ tf, model, fields, batchSize: 8 }),
      /a term in the layer 'elu.*\(Neg\)/,
    );
  });

  test('names a change to TensorFlow.js, if the model uses it', (t) => {
    const check = (activation: 'tanh' | 'softplus', ...layers: LayersModel['layers']) => {
      const model = tf.sequential({
        layers: [tf.layers.dense({ inputShape: [3], units: 1, activation }), ...layers],
      });
      model.compile({ optimizer: 'sgd', loss: 'meanSquaredError' });
      checkCopy({ tf, model: Reflect.get(model, 'model') as LayersModel, fields, batchSize: 8 });
    };
    const stock = tf.getGradient('Softplus');
    t.after(() => tf.registerGradient(stock));
    tf.registerGradient({
      kernelName: 'Softplus',
      gradFunc: (dy) => ({ x: () => tf.neg(dy as Tensor) }),
    });
    const elu = tf.layers.elu();
    t.mock.method(Object.getPrototypeOf(elu) as typeof elu, 'call', ([x]: Tensor[]) => tf.neg(x!));
    check('tanh');
    assert.throws(() => check('softplus'), /registered a gradient for Softplus/);
    assert.throws(() => check('tanh', elu), /the script's own ELU\.prototype\.call/);
  });
});
