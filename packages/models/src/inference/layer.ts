/** A layer of TF.js, which has no public name for its type. */
import type { LayersModel, Tensor } from '@lockstep/shared';

export type Layer = LayersModel['layers'][number];

export const isLayer = (value: unknown): value is Layer =>
  typeof value === 'object' && value !== null && 'inboundNodes' in value;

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

/** The layers of a nested model, or those that a user's layer lists. Undefined for any other layer. */
export function innerLayers(layer: Layer): readonly Layer[] | undefined {
  const { layers } = layer as { layers?: unknown };
  return Array.isArray(layers) && layers.some(isLayer) ? layers.filter(isLayer) : undefined;
}

function wrappedLayers(layer: Layer): readonly Layer[] {
  const { layer: wrapped } = layer as { layer?: unknown };
  return isLayer(wrapped) ? [wrapped] : [];
}
