/**
 * A model's layers as plain data. TF.js numbers unnamed layers and models by process-wide counters
 * (`leaky_re_lu_LeakyReLU7`, `sequential_3`), so two workers may name the same layer differently:
 * automatic names are renumbered within their network, also in the names of weights. Names that
 * people chose stay.
 */
import type { LayersModel } from '@lockstep/shared';
import { disposeModel } from './dispose-model.ts';
import { innerLayers, type Layer, layersOf } from './layer.ts';
import { withoutStateArguments } from './model-config.ts';

/**
 * Returns a model's layers and their connections: `tf.LayersModel.toJSON`, which `model.json` calls
 * modelTopology.
 */
export function topologyOf(
  model: LayersModel,
  explicitNames: ReadonlySet<string> = new Set(),
): Record<string, unknown> {
  const topology = serialized(model);
  return rename(topology, renumberLayers(topology, explicitNames)) as Record<string, unknown>;
}

const serialized = (model: LayersModel): object =>
  JSON.parse(withoutStateArguments(model, () => model.toJSON() as unknown as string)) as object;

/** Returns the new name of each layer and model that TF.js has named. */
function renumberLayers(topology: object, explicitNames: ReadonlySet<string>): Map<string, string> {
  const names = new Set<string>();
  const automatic = new Set<string>();
  for (const { name, className } of layersIn(topology))
    (isAutomaticName(name, className) && !explicitNames.has(name) ? automatic : names).add(name);
  return new Map([...automatic].map((name) => [name, renumbered(name, names)]));
}

/**
 * Names a model's weights by the layers of `topologyOf`. Returns the names that look automatic and
 * come from the recipe, as from a model.json: `build` gives those a second time.
 */
export async function nameWeights(
  model: LayersModel,
  build: () => LayersModel | Promise<LayersModel>,
): Promise<ReadonlySet<string>> {
  const layers = layersOf(model);
  // `trackHeldWeights` has added those of inner layers, which TF.js may have named.
  const hasHeldWeights =
    model.weights.length > model.layers.flatMap(({ weights }) => weights).length;
  if (!hasHeldWeights && !layers.some(hasAutomaticName)) return new Set();
  const again = await build();
  const names = layersOf(again).map(({ name }) => name);
  const pathsAgain = again.weights.map(({ originalName }) => originalName.split('/'));
  // In a page, a model that a file builds outside of any function exists only once.
  const isSame = again === model;
  if (!isSame) disposeModel(again, model);
  const explicit = new Set(
    layers.flatMap(({ name }, index) => (!isSame && names[index] === name ? name : [])),
  );
  const renamed = renumberLayers(serialized(model), explicit);
  const taken = new Set([...explicit, ...renamed.values()]);
  const renumberPart = (part: string): string => {
    // A bidirectional layer has two copies of the layer that it wraps.
    const name = part.replace(/^(forward|backward)_/, '');
    // No topology lists the layers that a layer of the user's own has made.
    if (!renamed.has(name)) renamed.set(name, renumbered(name, taken));
    return part.replace(name, renamed.get(name)!);
  };
  const paths = model.weights.map(({ originalName }, index) =>
    originalName.split('/').map((part, depth) => {
      const isKept = isSame
        ? !/(_[A-Z]\w*|^model|^sequential_)\d+$/.test(part)
        : part === pathsAgain[index]?.[depth];
      return isKept ? part : renumberPart(part);
    }),
  );
  for (const [index, weight] of model.weights.entries())
    Object.assign(weight, { originalName: paths[index]!.join('/') });
  return explicit;
}

function hasAutomaticName(layer: Layer): boolean {
  if (innerLayers(layer) !== undefined || layer.weights.length === 0) return false;
  // The weights of a bidirectional layer also have the name of the layer that it wraps.
  const isBidirectional = layer.getClassName() === 'Bidirectional';
  return (isBidirectional ? layersOf({ layers: [layer] }) : [layer]).some((each) =>
    isAutomaticName(each.name, each.getClassName()),
  );
}

/** Whether TF.js made this name: `dense_Dense3`, `input2`, `model1`, `sequential_1`. */
export function isAutomaticName(name: string, className: string): boolean {
  if (className === 'InputLayer') return /^input\d+$/.test(name);
  if (className === 'Sequential') return /^sequential_\d+$/.test(name);
  if (className === 'Model' || className === 'Functional')
    return /^(model|functional)\d+$/.test(name);
  return name.replace(/\d+$/, '').endsWith(`_${className}`) && /\d$/.test(name);
}

/**
 * Replaces the number at the end of a layer's name by the first one that makes it unique among
 * `names`.
 */
function renumbered(name: string, names: Set<string>): string {
  const stem = name.replace(/\d+$/, '');
  let number = 1;
  while (names.has(`${stem}${number}`)) number += 1;
  names.add(`${stem}${number}`);
  return `${stem}${number}`;
}

/**
 * Lists the layers and models in a topology, as `model.json` has it: every
 * `{ class_name, config: { name } }`, in document order.
 */
export function layersIn(topology: unknown): { name: string; className: string }[] {
  if (typeof topology !== 'object' || topology === null) return [];
  const { class_name: className, config } = topology as {
    class_name?: unknown;
    config?: { name?: unknown };
  };
  const name = config?.name;
  const own =
    typeof className === 'string' && typeof name === 'string' ? [{ name, className }] : [];
  return [...own, ...Object.values(topology).flatMap(layersIn)];
}

function rename(value: unknown, names: ReadonlyMap<string, string>): unknown {
  if (typeof value === 'string') return names.get(value) ?? value;
  if (Array.isArray(value)) return value.map((inside) => rename(inside, names));
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(
    Object.entries(value).map(([key, inside]) => [key, rename(inside, names)]),
  );
}
