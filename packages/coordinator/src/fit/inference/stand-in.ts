/**
 * What workers get for `predict` and `evaluate`: a model with the layers and weights of the script's,
 * and without an optimizer. So it need not be trainable, and may be used while the script's is trained.
 */
import { weightsInOrder } from '@lockstep/models/core';
import { type LayersModel, LockstepError, type Tf } from '@lockstep/shared';
import { isLibraryCode } from '../copy/library-code.ts';
import { refuse } from '../script/script-tf.ts';
import { settleLayers } from '../copy/settle-layers.ts';

export type Method = 'predict' | 'evaluate';

const standIns = {
  predict: new WeakMap<object, LayersModel>(),
  evaluate: new WeakMap<object, LayersModel>(),
};

/** Returns the model that computes: for a `Sequential`, the functional one within. */
export function functionalOf(tf: Tf, given: LayersModel, method: Method): LayersModel {
  if (!isLibraryCode(given[method]))
    refuse(`The model has its own ${method}, and workers would not call it. Use model.${method}.`);
  if (!given.built && given instanceof tf.Sequential) given.build();
  const model =
    given instanceof tf.Sequential ? (Reflect.get(given, 'model') as LayersModel) : given;
  if (method === 'evaluate' && !model.optimizer)
    throw new LockstepError(
      'usage',
      'Compile the model before evaluating it: model.compile({ optimizer, loss }).',
    );
  return model;
}

/** Returns the same object for all calls with a model, with the loss and metrics that it has now. */
export function standInFor(tf: Tf, model: LayersModel, method: Method): LayersModel {
  settleLayers(tf, model);
  const { name, inputs, outputs } = model;
  const standIn = standIns[method].get(model) ?? tf.model({ name, inputs, outputs });
  standIns[method].set(model, standIn);
  // A network on workers has trained weights, and never trains moving averages.
  const weights = weightsInOrder(standIn).filter(
    ({ originalName }) => !/moving_(mean|variance)$/.test(originalName),
  );
  if (weights.length === 0)
    refuse(`The model has no weights, and workers need some. Use model.${method}.`);
  // A callback that calls this uses the weights (`script/weight-watch.ts`).
  weights[0]!.read();
  const { loss, metrics, lossFunctions, metricsTensors, metricsNames } = model;
  const compiled =
    method === 'evaluate'
      ? { loss, metrics, lossFunctions, metricsTensors, metricsNames }
      : { loss: null, metrics: null, lossFunctions: [], metricsNames: ['loss'] };
  return Object.assign(standIn, compiled, { collectedTrainableWeights: weights });
}
