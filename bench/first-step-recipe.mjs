/** The recipe and the data module of a model of `first-step-models.mjs`. */
import { buildModel, drawSamples, tasks } from './first-step-models.mjs';

const fieldsOf = ({ x, y }) => ({
  x: { shape: x, dtype: 'float32' },
  y: { shape: y, dtype: 'float32' },
});

export function recipeOf(name) {
  const { batchSize, classes } = tasks[name];
  function loss({ tf, networks, x, y }) {
    const output = networks.model(x);
    if (classes === undefined) return tf.mean(tf.squaredDifference(output, y));
    const targets = tf.cast(tf.oneHot(tf.cast(tf.reshape(y, [-1]), 'int32'), classes), 'float32');
    return tf.mean(tf.metrics.categoricalCrossentropy(targets, tf.reshape(output, [-1, classes])));
  }
  return {
    name,
    batchSize,
    epochs: 1,
    data: fieldsOf(tasks[name]),
    inputs: {},
    networks: { model: (tf) => buildModel(tf, name) },
    phases: [{ name: 'fit', updates: 'model', inputs: ['x', 'y'], loss }],
    optimizers: { model: { kind: 'sgd', learningRate: 1e-3 } },
  };
}

export function dataOf(name) {
  const length = 2 * tasks[name].batchSize;
  const samples = drawSamples(tasks[name], length);
  function gather(values, ids) {
    const size = values.length / length;
    const rows = new Float32Array(ids.length * size);
    ids.forEach((id, at) => rows.set(values.subarray(id * size, (id + 1) * size), at * size));
    return rows;
  }
  const read = (ids) => ({ x: gather(samples.x, ids), y: gather(samples.y, ids) });
  return { fields: fieldsOf(tasks[name]), splits: { train: { length, read } } };
}
