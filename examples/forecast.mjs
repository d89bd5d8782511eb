/**
 * Forecasts a time series with a GRU. It trains on the tables that windows.mjs makes: each row has a window of earlier values, how many
 * steps `ahead` of them it asks for, and the `value` there. docs/guides/tables.md has the commands.
 */
import { defineRecipe } from 'lockstep';

export default defineRecipe(({ data }) => {
  const window = Object.keys(data).filter((name) => name.startsWith('past'));
  // The statistics in `data` are those of the training split, so the later period has no part in the scaling.
  const { deviation } = data.value;
  // Every window has a row for each step from 1 to the horizon.
  const horizon = Math.round(2 * data.ahead.mean - 1);

  /** The network reads and answers in differences from the last value, so a trend may leave the range of the training period. */
  function forecast({ tf, networks, ahead, ...columns }) {
    const last = columns[window.at(-1)];
    const differences = window.map((name) => columns[name].sub(last));
    const changes = networks.forecaster(tf.stack(differences, 1).div(deviation).expandDims(2));
    const asked = tf.oneHot(ahead.sub(1).cast('int32'), horizon);
    return last.add(changes.mul(asked).sum(1).mul(deviation));
  }
  const errorOf = (context) => forecast(context).sub(context.value).abs();

  return {
    name: 'forecast',
    batchSize: 128,
    epochs: 20,
    data: Object.fromEntries([...window, 'ahead', 'value'].map((name) => [name, data[name]])),
    networks: {
      forecaster: (tf) =>
        tf.sequential({ layers: [tf.layers.gru({ inputShape: [window.length, 1], units: 32 }), tf.layers.dense({ units: horizon })] }),
    },
    phases: [{ loss: (context) => errorOf(context).div(deviation) }],
    // Mean absolute errors in the units of the series. The baseline repeats the last value.
    evaluations: [{ metrics: (context) => ({ error: errorOf(context), baseline_error: context[window.at(-1)].sub(context.value).abs() }) }],
    predict: { target: 'value', inputs: [...window, 'ahead'], output: forecast },
    optimizers: { forecaster: { kind: 'adam', learningRate: 0.01, clipNorm: 1, schedule: { kind: 'cosine' } } },
  };
});
