/** However a script has made its tensors, `fit` trains on the numbers that `model.fit` does. */
import { test } from 'node:test';
import type { DataType, Tensor } from '@tensorflow/tfjs';
import fc from 'fast-check';
import { fit, fitDataset } from '@lockstep/coordinator';
import { assertClose, dense, ids, lockstep, quiet, tf, twins } from './models.ts';

const count = 12;
const castTo = (dtype: DataType) => (tensor: Tensor) => tf.cast(tensor, dtype);

/** Each keeps the shape. Many only make a view of their argument's memory. */
const operations = {
  toInt: castTo('int32'),
  toBool: castTo('bool'),
  toFloat: castTo('float32'),
  compared: (tensor: Tensor) => tf.greater(tensor, 0),
  cloned: (tensor: Tensor) => tf.clone(tensor),
  reshaped: (tensor: Tensor) => tf.reshape(tf.reshape(tensor, [-1]), tensor.shape),
  sliced: (tensor: Tensor) => tf.slice(tf.concat([tf.reverse(tensor, 0), tensor]), count),
  unstacked: (tensor: Tensor) => tf.unstack(tf.stack([tf.zerosLike(tensor), tensor]))[1]!,
};
const chain = fc.array(
  fc.constantFrom(...(Object.keys(operations) as (keyof typeof operations)[])),
  {
    maxLength: 3,
  },
);
const script = fc.record({
  inputs: chain,
  targets: chain,
  // Each other pair of types is compiled anew.
  dtype: fc.constantFrom<DataType>('float32', 'float32', 'int32', 'bool'),
  areTargetsInputs: fc.boolean(),
  isDataset: fc.boolean(),
});

test('fit gives the History of model.fit for cast, sliced, reshaped and reused tensors', () =>
  fc.assert(
    fc.asyncProperty(script, async ({ inputs, targets, dtype, areTargetsInputs, isDataset }) => {
      const apply = (names: typeof inputs, tensor: Tensor) =>
        names.reduce((made, name) => operations[name](made), tensor);
      const make = () => {
        const xs = tf.cast(apply(inputs, ids([count, 3], 3, 1)), 'float32');
        const source = areTargetsInputs ? tf.slice(xs, [0, 1], [count, 1]) : ids([count, 1], 3, 2);
        return { xs, ys: tf.cast(apply(targets, source), dtype) };
      };
      const [ours, theirs] = twins(() => dense(() => tf.train.sgd(0.1)));
      const args = { ...quiet, epochs: 2, batchSize: count };
      const dataset = tf.data.generator(function* () {
        yield make();
      });
      const { xs, ys } = make();
      const wanted = await (isDataset
        ? theirs.fitDataset(dataset, args)
        : theirs.fit(xs, ys, args));
      const found = await (isDataset
        ? fitDataset(ours, dataset, { ...args, lockstep })
        : fit(ours, xs, ys, { ...args, lockstep }));
      assertClose(found.history, wanted.history);
    }),
    { numRuns: 60 },
  ));
