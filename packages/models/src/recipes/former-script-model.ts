/** Builds the model of a recipe that `fit` of 0.16.0 or earlier has written, from its layers' configuration. */
import {
  type LayersModel,
  LockstepError,
  type Scalar,
  type Tensor,
  type Tf,
} from '@lockstep/shared';
import { isOwnClass } from '../inference/built-in-class.ts';
import { allLayers, type Weight, weightsInOrder } from '../inference/layer-settings.ts';
import type { Layer } from '../inference/layer.ts';

type CompileArgs = Parameters<LayersModel['compile']>[0];
type Weights = readonly { readonly name: string; readonly isTrained: boolean }[];

/** The parts of a compiled model that may hold code of the script. */
export interface FormerScriptModel extends Pick<CompileArgs, 'loss' | 'metrics'> {
  readonly config: ReturnType<LayersModel['getConfig']>;
  /** The script's own classes, by the names that `config` has for them. */
  readonly classes: Readonly<Record<string, { fromConfig: unknown }>>;
}

export function rebuild(tf: Tf, weights: Weights, script: FormerScriptModel): LayersModel {
  const { config, classes, ...compileArgs } = script;
  const { classNameMap } = tf.serialization.SerializationMap.getMap();
  for (const [name, type] of Object.entries(classes))
    classNameMap[name] = [type, type.fromConfig] as never;
  const model = asInScript(
    tf,
    () => tf.LayersModel.fromConfig(tf.LayersModel, config) as LayersModel,
  );
  nameAndFreeze(model, weights);
  model.compile({ optimizer: 'sgd', ...compileArgs });
  return model;
}

type Regularizer = { apply(weight: Tensor): Scalar };

/**
 * Builds layers whose regularizers are their own losses, as in TF.js, so that exactly those count
 * that count in `model.fit`. Initializers only serve the fingerprint, so those that a run
 * may refuse are replaced.
 */
function asInScript(tf: Tf, build: () => LayersModel): LayersModel {
  type AddWeight = (this: Layer, ...args: unknown[]) => Weight;
  const prototype = tf.layers.Layer.prototype as unknown as { addWeight: AddWeight };
  const { addWeight } = prototype;
  const mayBeRefused = (initializer: { getClassName(): string }): boolean =>
    isOwnClass(initializer.constructor) ||
    ['Orthogonal', 'Identity'].includes(initializer.getClassName());
  prototype.addWeight = function (name, shape, dtype, ownInitializer, regularizer, ...rest) {
    const initializer = mayBeRefused(ownInitializer as never)
      ? tf.initializers.glorotUniform({})
      : ownInitializer;
    const weight = addWeight.call(this, name, shape, dtype, initializer, undefined, ...rest);
    if (regularizer) this.addLoss(() => (regularizer as Regularizer).apply(weight.read()));
    return weight;
  };
  try {
    return build();
  } finally {
    prototype.addWeight = addWeight;
  }
}

function refuse(sentence: string): never {
  throw new LockstepError('recipe-invalid', sentence);
}

/** Gives the weights the script's names, and trains exactly those that the script trains. */
function nameAndFreeze(model: LayersModel, wanted: Weights): void {
  const weights = weightsInOrder(model);
  if (weights.length !== wanted.length)
    refuse(
      `The model has ${wanted.length} weights in the script, and ${weights.length} when it is built from its getConfig().`,
    );
  const trained = new Set(weights.filter((_, index) => wanted[index]!.isTrained));
  for (const layer of [model, ...allLayers(model)])
    if (layer.weights.length > 0)
      layer.trainable = weightsInOrder(layer).some((each) => trained.has(each));
  for (const [index, weight] of weights.entries())
    Object.assign(weight, { originalName: wanted[index]!.name, trainable: trained.has(weight) });
  const found = new Set<unknown>(model.trainableWeights);
  const odd = weights.find((weight) => trained.has(weight) !== found.has(weight));
  if (odd !== undefined)
    refuse(
      `Workers cannot reproduce whether the weight '${odd.originalName}' is trainable or frozen in the script.`,
    );
}
