/** The weights of a copied model, whose values a worker exchanges in each pass. */
import { invalidRecipe, type Tensor, type Tf } from '@lockstep/shared';
import type { Weight } from '../inference/layer-settings.ts';

/**
 * Gives a weight one variable that stands for whichever tensor is assigned to its `val`, and returns
 * that variable. So a variable that the script's code keeps in a map, in a closure or in a bound
 * argument has the values of the present pass, and gets its gradient.
 *
 * A worker saves `val`, assigns the pass's tensor, runs the model, and assigns what it has saved. The
 * backward pass comes after that and asks for the ids of its inputs again, so the variable goes on
 * standing for the last tensor. With `isExposed`, `val` and `read()` always give the variable, as in
 * the script. Otherwise they give the tensor itself during a pass.
 */
export function followPasses(tf: Tf, weight: Weight, isExposed: boolean): Weight['val'] {
  let last: Tensor = weight.val;
  let assigned: Tensor | undefined;
  const refuseWriting = (): never => {
    throw invalidRecipe(
      `A layer or a loss writes the weight '${weight.originalName}', and workers change weights only by the optimizer and by batch normalization. Write it in a callback, such as onBatchEnd.`,
    );
  };
  const variable = Object.create(tf.Variable.prototype) as Weight['val'];
  // The worker owns the tensors.
  Object.assign(variable, weight.val, { kept: true, assign: refuseWriting, dispose() {} });
  for (const name of ['id', 'dataId'] as const)
    Object.defineProperty(variable, name, { get: () => (assigned ?? last)[name] });
  Object.defineProperty(weight, 'val', {
    get: () => (isExposed ? variable : (assigned ?? variable)),
    set(tensor: Tensor) {
      assigned = tensor === variable ? undefined : tensor;
      // A value that refuses its use is a function.
      if (typeof assigned === 'object') last = assigned;
    },
  });
  return variable;
}
