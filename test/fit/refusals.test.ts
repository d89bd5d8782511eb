/** What `fit` cannot train as `model.fit` would is refused, in the terms of the script. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { LayersModel, Tensor } from '@tensorflow/tfjs';
import { fit, type FitArgs, fitDataset } from '@lockstep/coordinator';
import { dense, ids, lockstep, normal, quiet, tf, weightsOf } from './models.ts';

const x = normal([16, 3], 1);
const y = normal([16, 1], 2);
const sgd = () => tf.train.sgd(0.1);

function withLayers(...layers: unknown[]): LayersModel {
  const model = tf.sequential({
    layers: [tf.layers.dense({ inputShape: [3], units: 1 }), ...(layers as never[])],
  });
  model.compile({ optimizer: 'sgd', loss: 'meanSquaredError' });
  return model;
}

class Coin extends tf.layers.Layer {
  static className = 'Coin';
  override call(inputs: Tensor | Tensor[], { training }: { training?: boolean }): Tensor {
    return tf.mul([inputs].flat()[0]!, training === true && Math.random() < 1e-9 ? 0 : 1);
  }
}

class Counting extends tf.layers.Layer {
  static className = 'Counting';
  override build(): void {
    this.addWeight('seen', [], 'float32', tf.initializers.zeros(), undefined, false);
  }
  override call(inputs: Tensor | Tensor[]): Tensor {
    this.weights[0]!.write(this.weights[0]!.read().clone().mul(1));
    return [inputs].flat()[0]!;
  }
}

class Scaled {
  readonly scale = 2;
  readonly loss = (target: Tensor, output: Tensor): Tensor =>
    tf.mul(tf.sub(target, output), this.scale);
}

const hidden = new WeakMap<object, number>();
const refused: Record<string, [model: () => LayersModel, says: RegExp, args?: FitArgs]> = {
  'a model that is not compiled': [() => tf.sequential(), /^Compile the model/],
  'an option that the script decides': [
    () => dense(sgd),
    /^lockstep\.epochs is not an option/,
    { lockstep: { epochs: 2 } as never },
  ],
  'centered RMSProp': [
    () => dense(() => tf.train.rmsprop(0.1, 0.9, 0, 1e-7, true)),
    /^Workers do not support this RMSProp/,
  ],
  'an optimizer with a replaced method': [
    () => dense(() => Object.assign(sgd(), { applyGradients() {} })),
    /^Workers do not support this SGD/,
  ],
  'an object of a class in a loss': [
    () =>
      dense(sgd, {
        loss: (target: Tensor, output: Tensor) =>
          tf.mul(tf.sub(target, output), hidden.get(x) ?? 1),
      }),
    /^The variable '(hidden|x)', which 'loss' uses, is an object of the class WeakMap/,
  ],
  'a loss that asks for the type of such an object': [
    () =>
      dense(sgd, {
        loss: (_: Tensor, output: Tensor) => tf.mul(output, typeof hidden === 'object' ? 2 : 1),
      }),
    /^The variable 'hidden', which 'loss' uses, is an object of the class WeakMap/,
  ],
  'a variable that is set for another function, in a branch that the check does not take': [
    () => {
      let factor = 1;
      const set = (next: number) => void (factor = next);
      const get = () => factor;
      function loss(_: Tensor, output: Tensor): Tensor {
        set(output.shape[0] > 8 ? 2 : 1);
        const scaled = tf.mul(output, get());
        set(1);
        return scaled;
      }
      return dense(sgd, { loss });
    },
    /One function sets the variable 'factor' for another/,
    { lockstep: { ...lockstep, shards: 1 } },
  ],
  'a loss that counts its calls': [
    () => {
      let calls = 0;
      return dense(sgd, {
        loss: (_: Tensor, output: Tensor) => tf.mul(output, (calls += 1) > 1000 ? 2 : 1),
      });
    },
    /^The variable 'calls', which 'loss' uses, changes whenever the model is computed/,
  ],
  'a layer that tosses a coin': [
    () => withLayers(new Coin({ name: 'mine' })),
    /^The layer 'mine' calls Math\.random\(\)/,
  ],
  'a layer that writes a weight': [
    () => withLayers(new Counting({ name: 'mine' })),
    /^A layer or a loss writes the weight 'mine\/seen'/,
  ],
  'a loss that uses this': [
    () => dense(sgd, { loss: new Scaled().loss }),
    /^The loss uses 'this' of the code around it/,
  ],
  'a loss that only the script has': [
    () => {
      const model = dense(sgd);
      (model as unknown as { model: LayersModel }).model.lossFunctions[0] =
        tf.metrics.meanAbsoluteError;
      return model;
    },
    /^Workers compute the loss [\d.]+ for the first samples, but the script's model/,
  ],
  'a loss that is not finite': [
    () => dense(() => tf.train.sgd(1e30)),
    /^The (loss is \S+|gradient is not finite)\. It begins with .* The weights have grown .*: lower the learning rate\.$/,
    { batchSize: 4 },
  ],
};

describe('errors of fit', () => {
  for (const [name, [build, message, args]] of Object.entries(refused))
    test(`rejects ${name} and leaves the model unchanged`, async () => {
      const model = build();
      const before = weightsOf(model);
      await assert.rejects(fit(model, x, y, { ...quiet, lockstep, ...args }), { message });
      assert.deepEqual(weightsOf(model), before);
    });

  test('trains a copy that the script cannot compute only if that is allowed', async (t) => {
    class InTraining extends tf.layers.Layer {
      static className = 'InTraining';
      override call(inputs: Tensor | Tensor[], { training }: { training?: boolean }): Tensor {
        const [input] = [inputs].flat();
        return training === true ? tf.sinh(input!) : tf.neg(input!);
      }
    }
    const kernel = tf.getKernel('Sinh', 'cpu');
    tf.unregisterKernel('Sinh', 'cpu');
    t.after(() => tf.registerKernel(kernel));
    const model = withLayers(new InTraining({}));
    const before = weightsOf(model);
    await assert.rejects(fit(model, x, y, { ...quiet, lockstep }), /Sinh.*allowUnchecked: true/);
    assert.deepEqual(weightsOf(model), before);
    await fit(model, x, y, { ...quiet, lockstep: { ...lockstep, allowUnchecked: true } });
    assert.notDeepEqual(weightsOf(model), before);
  });

  test('names the sample of x that is not finite', async () => {
    const flawed = tf.tensor(Float32Array.from(x.dataSync()).fill(Infinity, 33, 34), [16, 3]);
    await assert.rejects(fit(dense(sgd), flawed, y, { verbose: 0, batchSize: 4, lockstep }), {
      code: 'diverged',
      message:
        /input 'x0' holds Infinity for sample 11 of the training data .* layer .dense_Dense\d+. \(Dense\) reads\. Correct the data[^:]*$/,
    });
  });

  test('rejects a label beyond the classes', async () => {
    const model = dense(sgd);
    model.add(tf.layers.dense({ units: 3, activation: 'softmax' }));
    model.compile({ optimizer: sgd(), loss: 'sparseCategoricalCrossentropy' });
    const labels = tf.add(ids([16, 1], 3, 1), 1);
    await assert.rejects(fit(model, x, labels, { ...quiet, lockstep }), {
      message: /oneHot has got the index 3 .* only 0 to 2/,
    });
  });

  test('rejects a value that a dataset changes while it is read ahead', async () => {
    let factor = 1;
    const model = dense(sgd, { loss: (_: Tensor, output: Tensor) => tf.mul(output, factor) });
    const dataset = tf.data.generator(function* () {
      for (; factor < 1.0001; factor += 1e-7) yield { xs: x.clone(), ys: y.clone() };
    });
    await assert.rejects(fitDataset(model, dataset, { epochs: 1, verbose: 0, lockstep }), {
      message: /^The variable 'factor', which 'loss' uses, has changed while the dataset was read/,
    });
  });

  test('rejects an optimizer whose class has a replaced method', async (t) => {
    t.mock.method(tf.SGDOptimizer.prototype, 'applyGradients', () => {});
    await assert.rejects(fit(dense(sgd), x, y, { ...quiet, lockstep }), /do not support this SGD/);
  });

  test('stops on a signal', async () => {
    const model = dense(sgd);
    const stop = new AbortController();
    const training = fit(model, x, y, {
      ...quiet,
      epochs: 1e6,
      callbacks: { onEpochEnd: () => stop.abort(new Error('enough')) },
      lockstep: { ...lockstep, signal: stop.signal },
    });
    await assert.rejects(training, { message: 'enough' });
    assert.equal(model.optimizer.iterations, 1);
  });

  test("name options in the script's syntax, also for worker errors", async () => {
    const errors: [NonNullable<FitArgs['lockstep']>, RegExp][] = [
      [{ workers: 0 }, /^lockstep\.workers takes a whole number /],
      [
        { workers: 1, minWorkers: 2 },
        /^lockstep: { minWorkers: 2 } is more than lockstep: { workers: 1 }: lower the minimum, or raise lockstep\.workers\.$/,
      ],
      [
        { execution: 'xla' },
        /^lockstep: { execution: 'xla' } contradicts lockstep: { backend: 'wasm' }/,
      ],
      [{ metricsHost: '192.0.2.1' }, /Give one that it has with lockstep\.metricsHost /],
    ];
    for (const [options, message] of errors)
      await assert.rejects(
        fit(withLayers(), x, y, {
          ...quiet,
          lockstep: { ...lockstep, backend: 'wasm', ...options },
        }),
        { message },
      );
    const normalized = withLayers(tf.layers.batchNormalization());
    await assert.rejects(fit(normalized, x, y, { ...quiet, batchSize: 1, lockstep }), {
      message: /with a lower lockstep\.shards or a higher batchSize\.$/,
    });
  });
});
