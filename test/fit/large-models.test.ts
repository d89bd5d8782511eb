/** The script checks a large model without computing it in JavaScript, and still finds what is wrong. */
import assert from 'node:assert/strict';
import { describe, test, type TestContext } from 'node:test';
import type { LayersModel, Tensor, Tensor4D } from '@tensorflow/tfjs';
import { fit, trainOnBatch } from '@lockstep/coordinator';
import { withCompiledKernels } from '@lockstep/tensorflow';
import { assertClose, normal, quiet, tf, warningsOf } from './models.ts';

const lockstep = { workers: 1, workerThreads: 1, backend: 'jit' } as const;
const x = normal([8, 48, 48, 1], 1);
const y = normal([8, 1], 2);

/** Multiplies each sample by its own transpose, or subtracts the batch's mean. */
class Gram extends tf.layers.Layer {
  static className = 'Gram';
  private readonly centres: boolean;
  constructor(config: { centres: boolean; name?: string }) {
    super(config);
    this.centres = config.centres;
  }
  override getConfig() {
    return { ...super.getConfig(), centres: this.centres };
  }
  override call(inputs: Tensor | Tensor[]): Tensor {
    const given = [inputs].flat()[0]!;
    const centred = tf.sub(given, this.centres ? tf.mean(given, 0) : 0.5);
    return tf.matMul(centred, centred, false, true);
  }
}

function convolutional(...last: unknown[]): LayersModel {
  const conv = { filters: 48, kernelSize: 3, padding: 'same', activation: 'relu' } as const;
  const layers = [
    tf.layers.conv2d({ ...conv, inputShape: [48, 48, 1] }),
    tf.layers.conv2d(conv),
    ...(last as never[]),
    tf.layers.globalAveragePooling2d({}),
    tf.layers.dense({ units: 1 }),
  ];
  const model = tf.sequential({ layers });
  model.compile({ optimizer: tf.train.sgd(1e-4), loss: 'meanSquaredError' });
  return model;
}

/** Counts the calls of kernels of `cpu`. */
function countCalls(t: TestContext, ...names: string[]): () => number {
  const mocks = names.map((name) => t.mock.method(tf.getKernel(name, 'cpu'), 'kernelFunc').mock);
  return () => mocks.reduce((sum, mock) => sum + mock.callCount(), 0);
}

describe('fit with a large model', () => {
  test('counts exactly in the convolutions of its check', () => {
    const mask = tf.pad(tf.ones([4, 3, 3, 64]), [
      [0, 0],
      [0, 13],
      [0, 13],
      [0, 0],
    ]);
    const count = () => tf.conv2d(mask as Tensor4D, tf.ones([3, 3, 64, 64]), 1, 'same').dataSync();
    assert.deepEqual(withCompiledKernels(tf, count), count());
  });

  test('computes no convolution in JavaScript, and leaves the backend as it was', async (t) => {
    const calls = countCalls(t, 'Conv2D', 'FusedConv2D');
    const model = convolutional();
    const tensors = tf.memory().numTensors;
    await fit(model, x, y, { ...quiet, batchSize: 8, lockstep });
    assert.deepEqual([calls(), tf.getBackend(), tf.memory().numTensors], [0, 'cpu', tensors]);
    tf.conv2d(tf.ones([128, 128, 1]) as never, tf.ones([1, 1, 1, 1]), 1, 'same');
    assert.equal(calls(), 1);
  });

  test('rejects a loss that only the script has', async () => {
    const model = convolutional();
    (model as unknown as { model: LayersModel }).model.lossFunctions[0] =
      tf.metrics.meanAbsoluteError;
    await assert.rejects(fit(model, x, y, { ...quiet, batchSize: 8, lockstep }), {
      message: /^Workers compute the loss [\d.]+ for the first samples/,
    });
  });

  test('finds the one of several like layers that combines samples', async () => {
    const layers = [false, false, true].map(
      (centres, index) => new Gram({ centres, name: `g${index}` }),
    );
    const args = { ...quiet, batchSize: 8, lockstep: { ...lockstep, shards: 2 } };
    await assert.rejects(fit(convolutional(...layers), x, y, args), {
      message: /not known to be a mean.*'g2'/,
    });
  });
});

describe('trainOnBatch', () => {
  test('warns once more lengths than workers keep make it recompile', async (t) => {
    const warnings = warningsOf(t);
    const layers = [
      tf.layers.globalAveragePooling1d({ inputShape: [null, 1] }),
      tf.layers.dense({ units: 1 }),
    ];
    const model = tf.sequential({ layers });
    model.compile({ optimizer: 'sgd', loss: 'meanSquaredError' });
    for (let length = 1; length <= 19; length += 1) {
      assert.equal(warnings(), '');
      await trainOnBatch(model, tf.ones([1, length, 1]), tf.ones([1, 1]), { lockstep });
    }
    assert.match(warnings(), /more shapes than the 16 that workers keep compiled.*Pad the batches/);
  });
});

describe('withCompiledKernels', () => {
  const matrix = normal([128, 160], 3);
  const rows = tf.tensor([5, 0, 127], [3], 'int32');
  const computations: Record<string, () => Tensor[]> = {
    'products and powers': () => [tf.mean(tf.pow(tf.matMul(matrix, matrix, true), 2), 1)],
    'several results': () => tf.split(matrix, 2, 1),
    'an unchanged tensor': () => [tf.transpose(matrix, [0, 1])],
    'bools and indices': () => [
      tf.gather(tf.where(tf.greater(matrix, 0), matrix, 0), rows),
      tf.less(matrix, 1),
    ],
    'a tensor that was cast': () => [tf.mul(tf.cast(tf.cast(matrix, 'int32'), 'float32'), 2)],
    'a kernel without a rule': () => [tf.topk(matrix, 2).indices],
  };
  for (const [name, compute] of Object.entries(computations))
    test(`gives the results of cpu for ${name}`, () => {
      const listed = () => compute().map((each) => [each.dtype, each.arraySync()]);
      assertClose(withCompiledKernels(tf, listed), listed());
    });

  test('leaves an index that is out of range to cpu', () =>
    assert.throws(
      () => withCompiledKernels(tf, () => tf.gather(matrix, [128])),
      /not in \[0, 127\]/,
    ));
});
