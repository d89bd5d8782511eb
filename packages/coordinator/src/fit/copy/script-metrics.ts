/**
 * Metrics that are no means over samples, such as an RMSE or R². Workers train the model without
 * its metrics and return its outputs, and the script computes them for the whole batch.
 */
import { unpackOutputs, wrapMethod } from '@lockstep/models/core';
import { elementCount, type LayersModel, type Tensor, type Tf } from '@lockstep/shared';
import { isLibraryCode } from './library-code.ts';
import { type Rows, tensorsOf } from '../script/rows.ts';

/** The most outputs of a batch that workers return: they travel as a list in a message. */
const mostOutputs = 2 ** 18;

/** With several outputs, the first metrics are their losses, which workers always compute. */
export const countLossMetrics = ({ outputs }: LayersModel): number =>
  outputs.length > 1 ? outputs.length : 0;

const metricsOf = (model: LayersModel): LayersModel['metricsTensors'] =>
  model.metricsTensors.slice(countLossMetrics(model));

/** The shape of each output for one sample. A length that the model leaves open is its target's. */
function outputShapes({ outputs }: LayersModel, { fields }: Rows): number[][] {
  return outputs.map(({ shape }, index) => {
    const target = fields.find(({ name }) => name === `y${index}`)!;
    return shape.slice(1).map((length, axis) => length ?? target.shape[axis] ?? 1);
  });
}

/**
 * Whether the script can compute a model's metrics from its outputs. They must read no other tensor:
 * by then, the weights have changed, and what a layer has kept is on a worker.
 */
export function canComputeMetrics(
  tf: Tf,
  model: LayersModel,
  rows: Rows,
  batchSize: number,
): boolean {
  const shapes = outputShapes(model, rows);
  const size = batchSize * shapes.reduce((sum, shape) => sum + elementCount(shape), 0);
  // TF.js's own metrics are no obstacle.
  if (size > mostOutputs || metricsOf(model).every(([metric]) => isLibraryCode(metric)))
    return false;
  return tf.tidy(() => {
    // Tensors are numbered in the order of their creation.
    const outputs = shapes.map((shape) => tf.ones([rows.ids.length, ...shape]));
    let readsOthers = false;
    const note = (tensor: Tensor | undefined): void => {
      if (tensor && tensor.id < outputs[0]!.id) readsOthers = true;
    };
    const restorers = [
      wrapMethod(
        tf.engine(),
        'runKernel',
        (run) =>
          function (...call) {
            Object.values<Tensor>(call[1]!).forEach(note);
            return run.apply(this, call);
          },
      ),
      wrapMethod(
        tf.Tensor.prototype,
        'dataSync',
        (read) =>
          function () {
            note(this as Tensor);
            return read.call(this);
          },
      ),
    ];
    try {
      applyMetrics(tf, model, rows, outputs);
      return !readsOthers;
    } catch {
      // Then one worker computes each batch with its metrics, and reports any error of theirs.
      return false;
    } finally {
      for (const restore of restorers) restore();
    }
  });
}

/** Computes the metrics of a batch. `predictions` may have further samples after those of `rows`. */
export function computeMetrics(
  tf: Tf,
  model: LayersModel,
  rows: Rows,
  predictions: readonly number[],
): number[] {
  return tf.tidy(() => {
    const outputs = unpackOutputs(tf, predictions, model.outputs.length);
    const own = outputs.map((output) => tf.slice(output, 0, rows.ids.length));
    return applyMetrics(tf, model, rows, own);
  });
}

function applyMetrics(
  tf: Tf,
  model: LayersModel,
  rows: Rows,
  outputs: readonly Tensor[],
): number[] {
  const fields = rows.fields.filter(({ name }) => name.startsWith('y'));
  const targets = tensorsOf(tf, { fields, ids: rows.ids });
  return metricsOf(model).map(([metric, output]) => {
    const values = metric(targets[`y${output}`]!, outputs[output]!);
    return tf.mean(tf.cast(values, 'float32')).dataSync()[0]!;
  });
}
