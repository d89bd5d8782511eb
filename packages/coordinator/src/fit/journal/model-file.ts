/** A script's model and optimizer as the content of a file: the values of all their variables. */
import { type Weight, weightsInOrder } from '@lockstep/models/core';
import {
  flatFromLittleEndian,
  type LayersModel,
  littleEndianBytes,
  type Tf,
} from '@lockstep/shared';
import {
  assign,
  learningRateOf,
  optimizerState,
  setIterations,
  setLearningRate,
} from '../copy/script-optimizer.ts';
import { compiledOf } from '../script/script-tf.ts';

/** Facts about the model that its file does not hold. */
export interface ModelFacts {
  readonly iterations: number;
  readonly learningRate: number;
}

function variablesOf(tf: Tf, model: LayersModel, withOptimizer: boolean): Weight['val'][] {
  const weights = weightsInOrder(model).map(({ val }) => val);
  return withOptimizer
    ? [...weights, ...optimizerState(tf, model).map(({ variable }) => variable)]
    : weights;
}

export const isDisposed = (model: LayersModel): boolean =>
  weightsInOrder(model).some(({ val }) => val.isDisposed);

/** Returns the weights in their order, and then the optimizer's state, as little-endian float32. */
export function saveModel(tf: Tf, given: LayersModel): ModelFacts & { readonly bytes: Uint8Array } {
  const model = compiledOf(tf, given);
  const parts = variablesOf(tf, model, true).map((variable) => {
    // A variable that was assigned a cast tensor may answer with an array of the former type.
    const values = variable.dataSync();
    return littleEndianBytes(values instanceof Float32Array ? values : new Float32Array(values));
  });
  const { optimizer } = model;
  return {
    bytes: Buffer.concat(parts),
    iterations: optimizer.iterations,
    learningRate: learningRateOf(optimizer),
  };
}

/** Restores the weights and, given `facts`, the optimizer. False if the file does not fit. */
export function restoreModel(
  tf: Tf,
  given: LayersModel,
  bytes: Uint8Array,
  facts?: ModelFacts,
): boolean {
  const model = compiledOf(tf, given);
  const variables = variablesOf(tf, model, facts !== undefined);
  const values = flatFromLittleEndian(bytes);
  const length = variables.reduce((sum, { size }) => sum + size, 0);
  if (facts === undefined ? length > values.length : length !== values.length) return false;
  let start = 0;
  for (const variable of variables) {
    assign(tf, variable, values.subarray(start, start + variable.size));
    start += variable.size;
  }
  if (facts === undefined) return true;
  setIterations(tf, model.optimizer, facts.iterations);
  setLearningRate(model.optimizer, facts.learningRate);
  return true;
}
