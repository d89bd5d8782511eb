/** A script's compiled model as the text of a recipe, and as a description that shows changes. */
import {
  allLayers,
  type CompiledModel,
  maximumRecipeBytes,
  type ScriptModel,
  weightsInOrder,
} from '@lockstep/models/core';
import { type LayersModel, sha256, sizeText, type Tf } from '@lockstep/shared';
import { hasBuiltInLosses, hasOwnCode } from './probes.ts';
import { optimizerSpec } from './script-optimizer.ts';
import { internalsOf, refuse, trainedWeights } from './script-tf.ts';
import { ValueWriter } from './value-writer.ts';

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

function inspect(tf: Tf, model: LayersModel) {
  const weights = weightsInOrder(model);
  const trained = new Set(trainedWeights(model));
  if (trained.size === 0)
    refuse('The model has no trainable weights: unfreeze a layer, and compile it again.');
  const writer = new ValueWriter(tf, model);
  const [loss, metrics, copied, ...ofWeights] = writer.write([
    [model.loss, 'The loss'],
    [model.metrics, 'The metrics'],
    [model, 'The model'],
    ...weights.map((weight) => [weight, 'A weight'] as const),
  ]);
  const { entries, flags, code, texts } = writer;
  const roots = { model: copied!, loss: loss!, metrics: metrics!, weights: ofWeights };
  return {
    script: { ...roots, entries, flags } satisfies ScriptModel,
    code,
    texts,
    isTrained: weights.map((weight) => trained.has(weight)),
    optimizer: optimizerSpec(tf, model.optimizer),
  };
}

/** Describes a model as it is now. Throws for one that workers cannot train. */
export function describeModel(tf: Tf, model: LayersModel): Description {
  const { script, code, texts, isTrained, optimizer } = inspect(tf, model);
  return {
    'The set of trainable weights': isTrained.join(),
    'A setting of the optimizer': JSON.stringify(optimizer),
    'A flag of tf.env()': JSON.stringify(script.flags),
    ...texts,
    'The code of a loss, a metric or a layer': code.join(),
  };
}

/** Names the first thing in which two descriptions differ; undefined if they are equal. */
export function firstChange(before: Description, now: Description): string | undefined {
  const names = Object.keys({ ...before, ...now });
  return names.find((name) => before[name] !== now[name])?.trim();
}

/** A name that TF.js has made up, such as `dense_Dense3`, and its part before the counter. */
const countedName = /^(\w+_[A-Z]\w*?|input|model|sequential_)\d+$/;

/** Hashes a description. The counters in the names that TF.js gives do not count. */
export function modelKey(model: LayersModel, description: Description): string {
  const text = JSON.stringify(description);
  const names = [model, ...allLayers(model)].map(({ name }) => name);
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
  const { script, code, isTrained, optimizer } = inspect(tf, model);
  const weights = weightNames(model).map((name, index) => ({ name, isTrained: isTrained[index]! }));
  const facts: CompiledModel = {
    ...batch,
    optimizer,
    weights,
    metricNames: metricNames(model),
    isBuiltIn: hasBuiltInLosses(model) && !allLayers(model).some(hasOwnCode),
  };
  // `with` finds each outer variable when the code reads it, and is not allowed in strict mode.
  const functions = code.map(
    (expression) =>
      `function ($lockstep) { with ($lockstep) return (() => { 'use strict'; return (\n${expression}\n); })(); },`,
  );
  const text = `// Lockstep's fit has written this recipe for the model of a script.
module.exports = require('lockstep').compiledModelRecipe(${JSON.stringify(facts)}, ${JSON.stringify(script)}, [
${functions.join('\n')}
]);
`;
  if (Buffer.byteLength(text) > maximumRecipeBytes)
    refuse(
      `The layers, losses and metrics take more than ${sizeText(maximumRecipeBytes)} when serialized. Store large tensors that they use as weights of a frozen layer.`,
    );
  return text;
}
