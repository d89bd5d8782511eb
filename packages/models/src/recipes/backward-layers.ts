/** Finds the layers of a model that the backward pass goes through. */
import type { LayersModel } from '@lockstep/shared';
import { isOwnClass } from '../inference/built-in-class.ts';
import { isLayer, type Layer } from '../inference/layer.ts';
import { allLayers, isModel, weightsInOrder } from '../inference/layer-settings.ts';

type SymbolicTensor = LayersModel['outputs'][number];

/**
 * Returns the layers, also of nested models, whose output depends on a `trained` weight. The frozen
 * discriminator behind a generator is among them, and the frozen base before a new head is not.
 */
export function findBackwardLayers(model: LayersModel, trained: readonly object[]): Set<Layer> {
  const trainedSet = new Set(trained);
  const found = new Set<Layer>();

  /** Takes whether each input of a call requires a gradient, and returns whether an output does. */
  function visitCall(layer: Layer, inputs: readonly boolean[], output: number): boolean {
    if (isModel(layer)) return visitModel(layer as LayersModel, inputs)[output]!;
    const { layer: wrapped } = layer as { layer?: unknown };
    if (isLayer(wrapped)) visitCall(wrapped, inputs, 0);
    const requiresGradient =
      inputs.includes(true) || weightsInOrder(layer).some((weight) => trainedSet.has(weight));
    if (requiresGradient) found.add(layer);
    // The order in which a user's layer calls those that it holds is not known.
    if (isOwnClass(layer.constructor) && (requiresGradient || layer.trainable))
      for (const held of allLayers(layer)) found.add(held);
    return requiresGradient;
  }

  function visitModel({ inputs, outputs }: LayersModel, given: readonly boolean[]): boolean[] {
    const visited = new Map(inputs.map((input, index) => [input, given[index] ?? false]));
    const visit = (tensor: SymbolicTensor): boolean => {
      const { sourceLayer, outputTensorIndex = 0 } = tensor;
      if (!visited.has(tensor))
        visited.set(tensor, visitCall(sourceLayer, tensor.inputs.map(visit), outputTensorIndex));
      return visited.get(tensor)!;
    };
    return outputs.map(visit);
  }

  visitModel(model, []);
  return found;
}
