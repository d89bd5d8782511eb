/** A layer of TF.js, which has no public name for its type. */
import type { LayersModel, Tensor } from '@lockstep/shared';

export type Layer = LayersModel['layers'][number];

/** Returns the one input of a layer, which TF.js may pass in a list. */
export function inputOf(inputs: Tensor | Tensor[]): Tensor {
  return Array.isArray(inputs) ? inputs[0]! : inputs;
}

/**
 * Lists the layers of a model, of nested models and inside wrappers. `enters` can leave out a layer
 * with all that is inside it.
 */
export function layersOf(
  container: { readonly layers: readonly Layer[] },
  enters: (layer: Layer) => boolean = () => true,
): Layer[] {
  return container.layers
    .filter(enters)
    .flatMap((layer) => [
      layer,
      ...layersOf({ layers: innerLayers(layer) ?? wrappedLayers(layer) }, enters),
    ]);
}

/** The layers of a nested model. Undefined for a layer that is no model. */
export function innerLayers(layer: Layer): readonly Layer[] | undefined {
  return (layer as { layers?: readonly Layer[] }).layers;
}

function wrappedLayers(layer: Layer): readonly Layer[] {
  const { layer: wrapped } = layer as { layer?: Layer };
  return wrapped === undefined ? [] : [wrapped];
}
