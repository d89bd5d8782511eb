/** Lists the layers of a network for people, like `summary` of Keras. */
import { allLayers, isModel, type Layer, weightsInOrder } from '@lockstep/models/core';
import { elementCount, type LayerSummary, type Parameter } from '@lockstep/shared';
import type { Network } from './networks.ts';

/**
 * A nested model is replaced by its layers. Any other layer counts the parameters of those within
 * it, and a weight that layers share is counted for the first.
 */
export function summarizeLayers({ layers = [], manifest }: Network): LayerSummary[] {
  const plain = layers.filter((layer) => !isModel(layer));
  const inner = new Set(plain.flatMap(allLayers));
  // A sequential model does not list its input.
  const inputs = layers[0]?.inboundNodes[0]?.inboundLayers ?? [];
  const trainable = sizesOf(manifest.parameters);
  const frozen = sizesOf(manifest.state?.parameters.filter((each) => each.frozen) ?? []);
  return [...new Set([...inputs, ...plain])]
    .filter((layer) => !inner.has(layer))
    .map((layer) => {
      const names = weightsInOrder(layer).map((each) => each.parameterName ?? each.originalName);
      return {
        name: nameOf(layer, names),
        type: typeOf(layer),
        outputs: outputsOf(layer),
        trainable: takeSizes(trainable, names),
        frozen: takeSizes(frozen, names),
      };
    });
}

const sizesOf = (parameters: readonly Parameter[]): Map<string, number> =>
  new Map(parameters.map(({ name, shape }) => [name, elementCount(shape)]));

/** Adds up the sizes of these weights, and removes them, so that none is counted again. */
function takeSizes(sizes: Map<string, number>, names: readonly string[]): number {
  const sum = names.reduce((total, name) => total + (sizes.get(name) ?? 0), 0);
  for (const name of names) sizes.delete(name);
  return sum;
}

/** A layer that TF.js has named gets the number that it has in the names of its weights. */
function nameOf({ name }: Layer, [weight = '']: readonly string[]): string {
  const [owner = ''] = weight.split('/');
  const stemOf = (numbered: string): string => numbered.replace(/\d+$/, '');
  return stemOf(owner) === stemOf(name) ? owner : name;
}

function typeOf(layer: Layer): string {
  const { activation } = layer as { activation?: { getClassName?: () => string } };
  const name = activation?.getClassName?.() ?? 'linear';
  return name === 'linear' ? layer.getClassName() : `${layer.getClassName()}, ${name}`;
}

function outputsOf({ inboundNodes }: Layer): LayerSummary['outputs'] {
  const shapes = inboundNodes.flatMap(({ outputTensors }) =>
    outputTensors.map(({ shape }) => shape),
  );
  return [...new Map(shapes.map((shape) => [shape.join(), shape])).values()];
}
