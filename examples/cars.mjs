/**
 * Predicts how many miles a car goes on a gallon, from a table: a column is a field of its own. cars.csv beside this file was drawn from a
 * formula, with some chance; no such cars were ever built.
 *
 *     coordinator --recipe examples/cars.mjs --data examples/cars.csv --hold-out 0.2 --evaluate-every 100 --spawn
 */
import { defineRecipe } from 'lockstep';

const measured = ['cylinders', 'displacement', 'horsepower', 'weight', 'year'];
const inputs = ['mpg', 'origin', ...measured];

export default defineRecipe(({ data }) => {
  /** Measurements side by side, and for each origin a 1 or a 0: [n, 5 + 3]. */
  const featuresOf = (tf, columns) =>
    tf.concat(
      [
        tf.stack(
          measured.map((name) => columns[name]),
          1,
        ),
        tf.oneHot(columns.origin, data.origin.classes),
      ],
      1,
    );
  const estimate = ({ tf, networks, ...columns }) => networks.estimator(featuresOf(tf, columns)).squeeze([1]);

  return {
    name: 'cars',
    batchSize: 32,
    epochs: 100,
    data: {
      mpg: data.mpg,
      origin: data.origin,
      // A network learns faster from numbers around 0. Where the table has no number, the mean stands for it.
      ...Object.fromEntries(measured.map((name) => [name, { ...data[name], standardize: true, missing: 'mean' }])),
    },
    inputs: {},
    networks: {
      estimator: (tf) =>
        tf.sequential({
          layers: [
            tf.layers.dense({ name: 'hidden', units: 32, activation: 'relu', inputShape: [measured.length + data.origin.classes] }),
            tf.layers.dense({ name: 'mpg', units: 1 }),
          ],
        }),
    },
    phases: [
      {
        name: 'fit',
        updates: 'estimator',
        inputs,
        loss: (context) => ({ loss: context.tf.losses.meanSquaredError(context.mpg, estimate(context)) }),
      },
    ],
    // Miles that an estimate is off, on average.
    evaluations: [
      { name: 'test', inputs, metrics: (context) => ({ error: context.tf.losses.absoluteDifference(context.mpg, estimate(context)) }) },
    ],
    optimizers: { estimator: { kind: 'adam', learningRate: 0.01 } },
  };
});
