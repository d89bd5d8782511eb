/** The script's own TensorFlow.js, and the private parts of its models that `fit` needs. */
import { createRequire } from 'node:module';
import type { Weight } from '@lockstep/models/core';
import {
  type LayersModel,
  LockstepError,
  type Recipe,
  type Tensor,
  type Tf,
} from '@lockstep/shared';

export interface Internals {
  isTraining: boolean;
  /** The weights that were trainable at `compile`. Optimizers keep their state in this order. */
  readonly collectedTrainableWeights: readonly Weight[];
  getDedupedMetricsNames(): string[];
  /** Checks inputs and targets, and returns them as lists, with each target's class weights. */
  standardizeUserData(
    x: unknown,
    y: unknown,
    sampleWeight: unknown,
    classWeight: unknown,
    checksBatchAxis: boolean,
  ): Promise<[Tensor[], Tensor[], (Tensor | null)[] | null]>;
}

export const internalsOf = (model: LayersModel): Internals => model as unknown as Internals;

/** Throws the error for something in a script that `fit` cannot train as `model.fit` would. */
export function refuse(sentence: string): never {
  throw new LockstepError('recipe-invalid', sentence);
}

/**
 * Finds the TensorFlow.js that made a model among the loaded modules. Loading Lockstep's own might
 * give another copy, whose classes and functions are not those of the script.
 */
export function tensorFlowOf(model: LayersModel): Tf {
  const found = Object.entries(createRequire(import.meta.url).cache)
    .filter(([path]) => /@tensorflow[/\\]tfjs[/\\]/.test(path))
    .map(([, module]) => module?.exports as Partial<Tf> | undefined)
    .find((tf) => tf?.LayersModel !== undefined && model instanceof tf.LayersModel) as
    | Tf
    | undefined;
  if (found === undefined)
    throw new LockstepError(
      'usage',
      'The first argument must be a model from tf.sequential, tf.model or tf.loadLayersModel. If the script is bundled, keep @tensorflow/tfjs out of the bundle.',
    );
  if (!found.version_layers.startsWith('4.'))
    throw new LockstepError(
      'usage',
      `The script has TensorFlow.js ${found.version_layers}, and Lockstep needs version 4.`,
    );
  return found;
}

/** Returns the model that `compile` has set up: for a `Sequential`, the functional one within. */
export function compiledOf(tf: Tf, model: LayersModel): LayersModel {
  const compiled =
    model instanceof tf.Sequential ? (model as unknown as { model?: LayersModel }).model : model;
  if (!compiled?.optimizer)
    throw new LockstepError(
      'usage',
      'Compile the model before training it: model.compile({ optimizer, loss }).',
    );
  return compiled;
}

/** What a stand-in (`inference/stand-in.ts`) is for. Undefined for a model that is trained. */
export function infersOf({ optimizer, loss }: LayersModel): Recipe['infers'] {
  if (optimizer !== undefined) return undefined;
  return loss === null ? 'outputs' : 'metrics';
}

/** The weights that `model.fit` trains: those of `compile`, unless their layer was frozen since. */
export function trainedWeights(model: LayersModel): Weight[] {
  const collected = [...new Set(internalsOf(model).collectedTrainableWeights)];
  return infersOf(model) === undefined ? collected.filter(({ val }) => val.trainable) : collected;
}
