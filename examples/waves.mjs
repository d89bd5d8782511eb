/**
 * An LSTM (Hochreiter & Schmidhuber 1997) that reads 24 values of a sequence and says the next one. Give it waves-data.mjs as --data, which
 * makes sine waves. The metric `naive` is the error of whoever answers with the last value again: to be worth anything, `loss` must be less.
 *
 * @type {import('lockstep').Recipe}
 */
const known = 24;

export default {
  name: 'waves',
  batchSize: 64,
  epochs: 10,
  data: { wave: { shape: [known + 1, 1], dtype: 'float32' } },
  inputs: {},

  networks: {
    forecaster: (tf) =>
      tf.sequential({
        layers: [tf.layers.lstm({ name: 'memory', inputShape: [known, 1], units: 16 }), tf.layers.dense({ name: 'next', units: 1 })],
      }),
  },

  phases: [
    {
      name: 'forecast',
      updates: 'forecaster',
      inputs: ['wave'],
      loss({ tf, networks, wave }) {
        const past = tf.slice(wave, [0, 0, 0], [-1, known, 1]);
        const [last, next] = [known - 1, known].map((index) => tf.reshape(tf.slice(wave, [0, index, 0], [-1, 1, 1]), [-1, 1]));
        const naive = tf.mean(tf.square(tf.sub(last, next)));
        return { loss: tf.mean(tf.square(tf.sub(networks.forecaster(past), next))), metrics: { naive } };
      },
    },
  ],

  optimizers: { forecaster: { kind: 'adam', learningRate: 1e-2, clipNorm: 1 } },
};
