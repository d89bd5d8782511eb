/** A script's compiled model as the text of a recipe, and as a description that shows changes. */
import {
  allLayers,
  type CompiledModel,
  configOf,
  isOwnClass,
  type Layer,
  layerSettings,
  maximumRecipeBytes,
  weightsInOrder,
} from '@lockstep/models/core';
import { type LayersModel, sha256, sizeText, type Tf } from '@lockstep/shared';
import { hasBuiltInLosses } from './probes.ts';
import { optimizerSpec } from './script-optimizer.ts';
import { internalsOf, refuse, trainedWeights } from './script-tf.ts';
import { SourceWriter, tfName } from './source-writer.ts';

/** All that workers must know of a model but its weights, as texts by a phrase for each. */
export type Description = Readonly<Record<string, string>>;

/** The names under which a run knows each of `weightsInOrder`. A script's need not be unique. */
export function weightNames(model: LayersModel): string[] {
  const taken = new Set<string>();
  return weightsInOrder(model).map(({ originalName }, index) => {
    const name = taken.has(originalName) ? `${originalName}_${index}` : originalName;
    taken.add(name);
    return name;
  });
}

/** The names under which a run reports the metrics after the loss: the script's, where valid. */
export function metricNames(model: LayersModel): string[] {
  const names = internalsOf(model).getDedupedMetricsNames().slice(1);
  return names.map((name, index) => (/^[A-Za-z]\w{0,63}$/.test(name) ? name : `metric_${index}`));
}

/** Checks a model's layers. Returns their settings, and the script's own classes that they use. */
function inspectLayers(tf: Tf, model: LayersModel) {
  const layers = allLayers(model);
  const weights = weightsInOrder(model);
  const parts = new Set<object>(weights);
  const classes: Record<string, unknown> = {};
  const types = new Map<string | undefined, object['constructor']>();
  const twice = weights.find((weight, index) => weights.indexOf(weight) !== index);
  if (twice !== undefined)
    refuse(
      `The weight '${twice.originalName}' is in two nested models, and workers would train two copies of it. Apply its layer in one model only.`,
    );

  function noteClass(value: object, layer: Layer): void {
    const type = value.constructor;
    if (!(value instanceof tf.serialization.Serializable)) return;
    const name = value.getClassName() as string | undefined;
    // Workers find a class by its name, among the script's own ones first.
    const own = [type, types.get(name)].find(isOwnClass);
    if (own !== undefined && (name === undefined || (types.get(name) ?? type) !== type))
      refuse(
        `The class ${own.name} needs a name that no other class of the model has, such as that of the layer '${layer.name}': give it a static className.`,
      );
    types.set(name, type);
    if (own !== undefined) classes[name!] = type;
  }

  for (const layer of layers) noteClass(layer, layer);
  const met = (value: object, layer: Layer): void => {
    noteClass(value, layer);
    if (value instanceof tf.LayerVariable && !parts.has(value))
      refuse(
        `The layer '${layer.name}' holds a weight that is not among those of the model, so workers cannot rebuild it. Create its weights with addWeight.`,
      );
  };
  return { layers, weights, settings: layerSettings(model, { met }), classes };
}

function inspect(tf: Tf, model: LayersModel) {
  const { layers, weights, settings, classes } = inspectLayers(tf, model);
  const writer = new SourceWriter(tf, new Set(weights.map(({ val }) => val)));
  const listed = (values: unknown, what: string): void =>
    Object.values(typeof values === 'object' ? (values ?? {}) : [values])
      .flat()
      .forEach((each) => writer.write(each, what));
  // One by one, since a member of an object is refused only when a worker uses it.
  listed(model.loss, 'The loss');
  listed(model.metrics, 'A metric');
  listed(classes, 'A layer');
  const code = `loss: ${writer.write(model.loss, 'The loss')}, metrics: ${writer.write(model.metrics, 'A metric')}, classes: ${writer.write(classes, 'A layer')}`;
  const trained = new Set(trainedWeights(model));
  if (trained.size === 0)
    refuse('The model has no trainable weights: unfreeze a layer, and compile it again.');
  const isTrained = weights.map((weight) => trained.has(weight));
  return {
    layers,
    settings,
    writer,
    code,
    isTrained,
    isBuiltIn: Object.keys(classes).length === 0 && hasBuiltInLosses(model),
    optimizer: optimizerSpec(tf, model.optimizer),
  };
}

/** Describes a model as it is now. Throws for one that cannot be sent to workers. */
export function describeModel(tf: Tf, model: LayersModel): Description {
  const { layers, settings, writer, code, isTrained, optimizer } = inspect(tf, model);
  const ofLayers = layers.flatMap(({ name }, index) =>
    Object.entries(settings[index]!).map(
      ([field, text]) => [`'${field}' of layer ${index} ('${name}')`, text] as const,
    ),
  );
  return {
    ...writer.variables,
    ...Object.fromEntries(ofLayers),
    'The set of trainable weights': isTrained.join(),
    'A setting of the optimizer': JSON.stringify(optimizer),
    'The code of a loss, a metric or a layer': writer.statements() + code,
  };
}

/** Names the first thing in which two descriptions differ; undefined if they are equal. */
export function firstChange(before: Description, now: Description): string | undefined {
  return Object.keys({ ...before, ...now }).find((name) => before[name] !== now[name]);
}

/** A name that TF.js has made up, such as `dense_Dense3`, and its part before the counter. */
const countedName = /^(\w+_[A-Z]\w*?|input|model|sequential_)\d+$/;

/**
 * Hashes all that workers must know of a model to train it. Neither initializers count, since
 * weights come from the script, nor the counters in the names that TF.js gives.
 */
export function modelKey(tf: Tf, model: LayersModel, description: Description): string {
  const config = new SourceWriter(tf, new Set());
  const withoutInitializers = (value: unknown): unknown => {
    if (Array.isArray(value)) return value.map(withoutInitializers);
    if (value?.constructor !== Object) return value;
    const fields = Object.entries(value).filter(([field]) => !field.endsWith('Initializer'));
    return Object.fromEntries(fields.map(([field, each]) => [field, withoutInitializers(each)]));
  };
  const text = JSON.stringify([
    description,
    config.write(
      withoutInitializers({ ...configOf(model), name: '' }),
      'The result of getConfig()',
    ),
    config.statements(),
  ]);
  const names = allLayers(model).map(({ name }) => name);
  const numbers = new Map(
    names.filter((name) => countedName.test(name)).map((name, index) => [name, index]),
  );
  if (numbers.size === 0) return sha256(text);
  const anyName = new RegExp(`(?<![A-Za-z\\d])(${[...numbers.keys()].join('|')})(?!\\d)`, 'g');
  return sha256(text.replace(anyName, (name) => name.replace(/\d+$/, `#${numbers.get(name)}`)));
}

/** Writes the recipe file that trains a model on batches of this size and these fields. */
export function recipeText(
  tf: Tf,
  model: LayersModel,
  batch: Pick<CompiledModel, 'batchSize' | 'data'>,
): string {
  const { writer, code, isTrained, isBuiltIn, optimizer } = inspect(tf, model);
  const config = writer.write(configOf(model), 'The result of getConfig()');
  const weights = weightNames(model).map((name, index) => ({ name, isTrained: isTrained[index]! }));
  const facts: CompiledModel = {
    ...batch,
    optimizer,
    weights,
    settings: layerSettings(model, { splitsObjects: true }),
    metricNames: metricNames(model),
    isBuiltIn,
  };
  const text = `// Lockstep's fit has written this recipe for the model of a script.
'use strict';
const { compiledModelRecipe } = require('lockstep');

module.exports = compiledModelRecipe(${JSON.stringify(facts)}, (${tfName}) => {
${writer.statements()}
return { config: ${config}, ${code} };
});
`;
  if (Buffer.byteLength(text) > maximumRecipeBytes)
    refuse(
      `The layers, losses and metrics take more than ${sizeText(maximumRecipeBytes)} when serialized. Store large tensors that they use as weights of a frozen layer.`,
    );
  return text;
}
