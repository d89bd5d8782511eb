/** A script's compiled model as the text of a recipe, and as a description that shows changes. */
import {
  allLayers,
  type CompiledModel,
  maximumRecipeBytes,
  type ScriptModel,
  scriptRecipe,
  weightsInOrder,
} from '@lockstep/models/core';
import { type LayersModel, sha256, sizeText, type Tf } from '@lockstep/shared';
import { textOf } from './function-source.ts';
import { isLibraryCode } from './library-code.ts';
import { hasBuiltInLosses, hasOwnCode } from './probes.ts';
import { countLossMetrics } from './script-metrics.ts';
import { optimizerSpec } from './script-optimizer.ts';
import { infersOf, internalsOf, refuse, trainedWeights } from '../script/script-tf.ts';
import { type Fact, ValueWriter } from './value-writer.ts';

/** All that workers must know of a model but its weights. Hashes take the texts, and no phrase. */
export interface Description {
  readonly facts: readonly Fact[];
  /** The names and ids that the script's code can read. Empty for a model without such code. */
  readonly identities: string;
}

/** A model in the form in which workers get it. */
export interface WrittenModel
  extends
    Pick<CompiledModel, 'weights'>,
    Pick<ValueWriter, 'code' | 'facts' | 'classes' | 'hasScriptCode' | 'leftOut' | 'lacksData'> {
  readonly script: ScriptModel;
}

/** The names under which a run knows each of `weightsInOrder`. A script's need not be unique. */
function weightNames(model: LayersModel): string[] {
  const taken = new Set<string>();
  return weightsInOrder(model).map(({ originalName }, index) => {
    const name = taken.has(originalName) ? `${originalName}_${index}` : originalName;
    taken.add(name);
    return name;
  });
}

/** The names under which a run reports the metrics after the loss: the script's, where valid. */
function metricNames(model: LayersModel, returnsOutputs: boolean): string[] {
  const end = returnsOutputs ? 1 + countLossMetrics(model) : undefined;
  const names = internalsOf(model).getDedupedMetricsNames().slice(1, end);
  return names.map((name, index) => (/^[A-Za-z]\w{0,63}$/.test(name) ? name : `metric_${index}`));
}

/** The bytes of a recipe for each model that has needed more than the usual. */
const rooms = new WeakMap<LayersModel, number>();
const roomFor = (model: LayersModel): number => rooms.get(model) ?? maximumRecipeBytes;

/** Gives a model's data four times the room from now on. False if it has the most already. */
export function enlargeRoom(model: LayersModel): boolean {
  if (roomFor(model) === scriptRecipe.maximumBytes) return false;
  rooms.set(model, Math.min(scriptRecipe.maximumBytes, 4 * roomFor(model)));
  return true;
}

/**
 * Writes a model as it is now, with as much of its data as fits into a recipe of `roomBytes`.
 * `returnsOutputs`: without its metrics, which the script computes.
 */
export function writeModel(
  tf: Tf,
  model: LayersModel,
  roomBytes = roomFor(model),
  returnsOutputs = false,
): WrittenModel {
  const all = weightsInOrder(model);
  const trained = new Set(trainedWeights(model));
  if (trained.size === 0)
    refuse('The model has no trainable weights: unfreeze a layer, and compile it again.');
  const writer = new ValueWriter(tf, model, roomBytes);
  const isPenalizing = model.calculateLosses !== tf.LayersModel.prototype.calculateLosses;
  const [loss, metrics, graph, penalizing, ...ofWeights] = writer.write([
    [model.loss, 'The loss'],
    [returnsOutputs ? [] : model.metrics, 'The metrics'],
    [writer.graph(), 'The model'],
    [isPenalizing ? model : null, 'The model'],
    ...all.map((weight) => [weight, 'A weight'] as const),
  ]);
  const { entries, flags, identities, code, facts, classes, leftOut, lacksData } = writer;
  // A script can also replace a function that `compile` has chosen.
  const hasScriptCode = writer.hasScriptCode || !model.lossFunctions.every(isLibraryCode);
  const script = {
    model: graph!,
    ...(isPenalizing && { penalizing: penalizing! }),
    loss: loss!,
    metrics: metrics!,
    weights: ofWeights,
    entries,
    flags,
    ...(writer.asksForBackend && { backend: tf.getBackend() }),
    ...(hasScriptCode && { identities }),
  };
  const weights = weightNames(model).map((name, index) => ({
    name,
    isTrained: trained.has(all[index]!),
  }));
  return { script, weights, code, facts, classes, hasScriptCode, leftOut, lacksData };
}

/** Describes a model as it is now. Throws for one that workers cannot train. */
export function describeModel(tf: Tf, model: LayersModel, roomBytes?: number): Description {
  const { script, weights, code, facts } = writeModel(tf, model, roomBytes);
  return {
    facts: [
      {
        what: 'The set of trainable weights',
        text: weights.map(({ isTrained }) => isTrained).join(),
      },
      {
        what: 'A setting of the optimizer',
        text: infersOf(model) ?? JSON.stringify(optimizerSpec(tf, model.optimizer)),
      },
      { what: 'A flag of tf.env()', text: JSON.stringify(script.flags) },
      ...(script.backend === undefined ? [] : [{ what: 'The backend', text: script.backend }]),
      ...facts,
      { what: 'The loss', text: model.lossFunctions.map(textOf).join() },
      { what: 'The code of a loss, a metric or a layer', text: code.join() },
    ],
    identities: JSON.stringify(script.identities) ?? '',
  };
}

/** Names the first thing in which two descriptions differ; undefined if they are equal. */
export function firstChange(before: Description, now: Description): string | undefined {
  const changed = now.facts.find(({ text }, index) => text !== before.facts[index]?.text);
  if (changed !== undefined) return changed.what;
  return before.identities === now.identities ? undefined : "The name or 'trainable' of a weight";
}

/** A name that TF.js has made up, such as `dense_Dense3`, and its part before the counter. */
const countedName = /^(\w+_[A-Z]\w*?|input|model|sequential_)\d+$/;

/** Hashes a description. Models with the same key share their compiled code. */
export const modelKey = (model: LayersModel, description: Description): string =>
  sha256(hashFacts(model, description) + description.identities);

/** Hashes the facts of a description. The counters in the names that TF.js gives do not count. */
export function hashFacts(model: LayersModel, { facts }: Description): string {
  const text = facts.map((fact) => fact.text).join('\n');
  const names = [model, ...allLayers(model)].map(({ name }) => name);
  const numbers = new Map(
    names.filter((name) => countedName.test(name)).map((name, index) => [name, index]),
  );
  if (numbers.size === 0) return sha256(text);
  const anyName = new RegExp(`(?<![A-Za-z\\d])(${[...numbers.keys()].join('|')})(?!\\d)`, 'g');
  return sha256(text.replace(anyName, (name) => name.replace(/\d+$/, `#${numbers.get(name)}`)));
}

/** Whether tests have proved all parts of a model to be plain means. TF.js's `precision` divides by a count. */
const isBuiltIn = (model: LayersModel, hasScriptCode: boolean, returnsOutputs: boolean): boolean =>
  !hasScriptCode &&
  hasBuiltInLosses(model) &&
  !allLayers(model).some(hasOwnCode) &&
  (returnsOutputs || !JSON.stringify(model.metrics ?? []).includes('"precision"'));

/** Writes the recipe file that trains a model on batches of this size and these fields. */
export function writeRecipe(
  tf: Tf,
  model: LayersModel,
  batch: Pick<CompiledModel, 'batchSize' | 'data' | 'returnsOutputs'>,
): { readonly text: string; readonly facts: CompiledModel } {
  const infers = infersOf(model);
  const { returnsOutputs = false } = batch;
  const { script, code, weights, hasScriptCode } = writeModel(tf, model, undefined, returnsOutputs);
  const facts: CompiledModel = {
    ...batch,
    optimizer: infers ? { kind: 'sgd', learningRate: 1 } : optimizerSpec(tf, model.optimizer),
    ...(infers && { infers }),
    weights,
    metricNames: metricNames(model, returnsOutputs),
    isBuiltIn: isBuiltIn(model, hasScriptCode, returnsOutputs),
  };
  // As strings, functions may have imports that a recipe must not: workers never run those parts.
  const functions = code.map((expression) => `${JSON.stringify(expression)},`);
  const text = `${scriptRecipe.firstLine}
module.exports = require('lockstep').compiledModelRecipe(${JSON.stringify(facts)}, ${JSON.stringify(script)}, [
${functions.join('\n')}
]);
`;
  if (Buffer.byteLength(text) > scriptRecipe.maximumBytes)
    refuse(
      `The layers, losses and metrics take more than ${sizeText(scriptRecipe.maximumBytes)} when serialized. Store large tensors that they use as weights of a frozen layer.`,
    );
  return { text, facts };
}
