/**
 * Finds the weight of a source for each weight of a network, by the rules of `tf.loadLayersModel`
 * and more, since tools name them differently. Keras puts the name of a recurrent layer's cell into
 * its weights (`lstm/lstm_cell/kernel`), newer versions the name of the model before all of them
 * (`sequential/dense/kernel`) or numbers in the place of their names (`dense/0`). Layers that TF.js
 * has named (`dense_Dense1`) are matched by their order. Pure.
 */
import { comparableName, type Manifest, type Parameter } from '@lockstep/shared';
import { layersIn } from '../inference/topology.ts';
import type { NamedWeight } from './named-weight.ts';

/** The given weight for each weight of a network, by its name in the network's manifest. */
export type Matches = Map<string, NamedWeight>;

export function matchNames(weights: readonly NamedWeight[], manifest: Manifest): Matches {
  const wanted = parametersOf(manifest);
  const names = new Set(wanted.map(({ name }) => name));
  const matches: Matches = new Map(
    weights.filter(({ name }) => names.has(name)).map((weight) => [weight.name, weight]),
  );
  const others = weights.filter(({ name }) => !names.has(name));
  /**
   * The name of each of the network's weights, by that name and by its number in the layer:
   * `dense/kernel` and `dense/0`.
   */
  const known = new Map([
    ...byLayer(wanted).flatMap((layer) =>
      layer.map(({ name }, index) => [comparableName(`${layerOf(name)}/${index}`), name] as const),
    ),
    ...wanted.map(({ name }) => [comparableName(name), name] as const),
  ]);
  const found = others.map((weight) => ({
    weight,
    name: namesFor(weight.name).flatMap((each) => known.get(comparableName(each)) ?? [])[0],
  }));
  for (const { name, weight } of found)
    // If two weights fit, neither is taken.
    if (
      name !== undefined &&
      !matches.has(name) &&
      found.filter((other) => other.name === name).length === 1
    )
      matches.set(name, weight);
  const taken = new Set(matches.values());
  const nameless = byLayer(others.filter((weight) => !taken.has(weight) && isNameless(weight)));
  const unmatched = byLayer(inOrder(wanted, manifest.topology)).filter(
    (layer) => !layer.some(({ name }) => matches.has(name)),
  );
  if (nameless.length === unmatched.length) matchLayers(matches, nameless, unmatched);
  for (const [copy, original] of copiesIn(manifest.topology))
    for (const { name } of wanted.filter((each) => each.name.startsWith(`${copy}/`))) {
      const weight = matches.get(original + name.slice(copy.length));
      if (weight !== undefined) matches.set(name, weight);
    }
  return matches;
}

/**
 * The layers whose config says `copies`, each with the layer whose given weights it takes too, as
 * the reference of DPO does.
 */
function copiesIn(topology: unknown): [copy: string, original: string][] {
  type Layer = { readonly name: string; readonly config?: { readonly copies?: unknown } };
  const { layers } =
    (topology as { readonly config?: { readonly layers?: readonly Layer[] } } | undefined)
      ?.config ?? {};
  return (layers ?? []).flatMap(({ name, config }) =>
    typeof config?.copies === 'string' ? [[name, config.copies]] : [],
  );
}

export function parametersOf({ parameters, state }: Manifest): Parameter[] {
  return [...parameters, ...(state?.parameters ?? [])];
}

/**
 * Matches layers by their order, up to the first two that have different weights: nothing is known
 * of the layers after them.
 */
function matchLayers(
  matches: Matches,
  stored: readonly (readonly NamedWeight[])[],
  wanted: readonly (readonly Parameter[])[],
): void {
  const shapesOf = (layer: readonly (NamedWeight | Parameter)[]): string => {
    const shapes = layer.map(({ name, shape }) => `${lastOf(name)} ${shape.join()}`);
    return shapes.toSorted().join('; ');
  };
  for (const [index, layer] of wanted.entries()) {
    const same = stored[index]!;
    if (shapesOf(layer) !== shapesOf(same)) return;
    for (const { name } of layer)
      matches.set(
        name,
        same.find((weight) => lastOf(weight.name) === lastOf(name))!,
      );
  }
}

/**
 * Other names that a weight may have, the likeliest first: without the recurrent cell, without the
 * layers around its own, without both.
 */
function namesFor(name: string): string[] {
  const words = name.replace(/:0$/, '').split('/');
  return words.slice(0, -1).flatMap((_, start) => {
    const inside = words.slice(start);
    return [
      inside.join('/'),
      ...(inside.length > 2 ? [[...inside.slice(0, -2), inside.at(-1)].join('/')] : []),
    ];
  });
}

type WeightName = Pick<NamedWeight, 'name'>;

function byLayer<T extends WeightName>(weights: readonly T[]): T[][] {
  const layers = new Map<string, T[]>();
  for (const weight of weights) {
    const layer = layerOf(weight.name);
    layers.set(layer, [...(layers.get(layer) ?? []), weight]);
  }
  return [...layers.values()];
}

/** Whether the name of a weight's layer is one that TF.js has made up: `dense_Dense3`. */
export function isNameless({ name }: WeightName): boolean {
  return /_[A-Z][A-Za-z\d]*\d$/.test(layerOf(name));
}

/**
 * Sorts weights by their layers' order in a topology. In manifests and files, those that are not
 * trained come last.
 */
export function inOrder<T extends WeightName>(weights: readonly T[], topology: unknown): T[] {
  const layers = layersIn(topology).map(({ name }) => name);
  return weights.toSorted(
    (one, other) => layers.indexOf(layerOf(one.name)) - layers.indexOf(layerOf(other.name)),
  );
}

/** The name of a weight's layer: `block/dense` of `block/dense/kernel`. */
function layerOf(name: string): string {
  return name.split('/').slice(0, -1).join('/');
}

function lastOf(name: string): string {
  return name.split('/').at(-1)!;
}
