/** A layer of TF.js, which has no public name for its type. */
import type { LayersModel, Tensor } from '@lockstep/shared';

export type Layer = LayersModel['layers'][number];

/** Returns the one input of a layer, which TF.js may pass in a list. */
export function inputOf(inputs: Tensor | Tensor[]): Tensor {
  return Array.isArray(inputs) ? inputs[0]! : inputs;
}
