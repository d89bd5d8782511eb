/**
 * Describes a model's layers in a form that is equal for a script's model and for the copy that a
 * worker builds. `fit` compares the two, since a layer's `getConfig` may leave settings out.
 */
import type { LayersModel, Tensor } from '@lockstep/shared';
import { isLayer, type Layer } from '../inference/layer.ts';

/** A weight of a layer, with the variable that TF.js keeps private. */
export type Weight = Omit<LayersModel['weights'][number], 'val'> & {
  readonly val: Tensor & { trainable: boolean; assign(value: Tensor): void };
};

/** The fields in which models, wrappers and recurrent layers keep other layers. */
const innerFields = ['layers', 'layer', 'forwardLayer', 'backwardLayer', 'cell', 'cells'];

/** The fields of TF.js's layers that are no settings: they record how a layer was made and used. */
const records = new Set([
  ...'id name _callHook _addedWeightNames _built _refCount _losses _updates'.split(' '),
  ...'_trainableWeights _nonTrainableWeights trainable_ _trainable initialWeights'.split(' '),
  ...'inboundNodes outboundNodes inputSpec batchInputShape dtype'.split(' '),
  ...'fastWeightInitDuringBuild stateSpec states_ keptStates'.split(' '),
  ...'dropoutMask recurrentDropoutMask'.split(' '),
]);

const isWeight = (value: object): value is Weight => 'originalName' in value && 'val' in value;
export const isModel = (layer: Layer): boolean => 'containerNodes' in layer;

function innerLayers(layer: Layer): Layer[] {
  const fields = layer as unknown as Record<string, unknown>;
  return innerFields.flatMap((name) => [fields[name]].flat().filter(isLayer));
}

const settingsIn = (layer: Layer): [string, unknown][] =>
  Object.entries(layer).filter(([name]) => !records.has(name) && !/initializer$/i.test(name));

/** Makes a setting of each member of a plain object: `config.units`. */
function splitObject([name, value]: [string, unknown]): [string, unknown][] {
  if (value?.constructor !== Object) return [[name, value]];
  return Object.entries(value).map(([member, each]) => [`${name}.${member}`, each]);
}

interface SettingsOptions {
  /** Called with every object in a setting. */
  readonly met?: (value: object, layer: Layer) => void;
  /** Whether each member of a plain object is a setting of its own. */
  readonly splitsObjects?: boolean;
}

/** Lists the layers of a model, each followed by those within it. */
export function allLayers(model: Layer): Layer[] {
  return innerLayers(model).flatMap((layer) => [layer, ...allLayers(layer)]);
}

/** Lists the weights of a model in an order that depends neither on names nor on what is frozen. */
export function weightsInOrder(layer: Layer): Weight[] {
  if (isModel(layer)) return innerLayers(layer).flatMap(weightsInOrder);
  return (layer.weights as unknown as Weight[]).toSorted((left, right) => left.id - right.id);
}

/**
 * Describes the settings of each of `allLayers`, as a text for each field. Initializers are left
 * out, since the weights come from the script.
 */
export function layerSettings(
  model: LayersModel,
  { met = () => {}, splitsObjects = false }: SettingsOptions = {},
): Record<string, string>[] {
  const layers = allLayers(model);
  const indices = new Map<object, number>(
    [...layers, ...weightsInOrder(model)].map((each, index) => [each, index]),
  );

  function describe(value: unknown, within: readonly object[], layer: Layer): string {
    if (typeof value === 'function') return Function.prototype.toString.call(value);
    if (typeof value === 'string') return JSON.stringify(value);
    if (typeof value !== 'object' || value === null) return String((value as number) ?? undefined);
    met(value, layer);
    if (indices.has(value) || isWeight(value)) return `part ${indices.get(value)} of the model`;
    if (within.includes(value)) return 'itself';
    const inner = (each: unknown): string => describe(each, [...within, value], layer);
    if ('dataId' in value) {
      const tensor = value as Tensor;
      return tensor.isDisposed
        ? 'a disposed tensor'
        : `tensor ${inner(tensor.shape)} ${inner(tensor.dataSync())}`;
    }
    if (Symbol.iterator in value) return `[${[...(value as unknown[])].map(inner).join(', ')}]`;
    const type = (value as { getClassName?(): string }).getClassName?.() ?? '';
    const entries = isLayer(value) ? settingsIn(value) : Object.entries(value);
    const fields = entries.map(([name, each]) => `${name}: ${inner(each)}`);
    return `${type}{${fields.join(', ')}}`;
  }

  return layers.map((layer) => {
    const settings = (isModel(layer) ? [] : settingsIn(layer))
      .flatMap((setting) => (splitsObjects ? splitObject(setting) : [setting]))
      .map(([name, value]) => [name, describe(value, [], layer)] as const)
      .filter(([, text]) => text !== 'undefined');
    const kind = { class: layer.getClassName(), 'number of losses': String(layer.losses.length) };
    return { ...kind, ...Object.fromEntries(settings) };
  });
}
