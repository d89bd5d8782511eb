/**
 * The recipe of a model that a script has compiled, for `fit`. Workers build its layers from their
 * configuration, and TF.js's own `compile` says what the names of its losses and metrics mean.
 */
import {
  type Apply,
  type LayersModel,
  LockstepError,
  type NumberSpec,
  type OptimizerSpec,
  type Recipe,
  type Scalar,
  type Tensor,
  type Tf,
} from '@lockstep/shared';
import { allLayers, layerSettings, type Weight, weightsInOrder } from './layer-settings.ts';
import { builtInClassOf, isOwnClass } from '../inference/built-in-class.ts';
import type { Layer } from '../inference/layer.ts';

type CompileArgs = Parameters<LayersModel['compile']>[0];
type MetricFunction = (target: Tensor, output: Tensor) => Tensor;

/** The facts of a compiled model that are plain data. */
export interface CompiledModel {
  readonly batchSize: number;
  /** The fields of a batch: inputs `x0`, ..., targets `y0`, ..., and class weights `w0`, .... */
  readonly data: Readonly<Record<string, NumberSpec>>;
  readonly optimizer: OptimizerSpec;
  /** Each of the script's `weightsInOrder`, under a name that no other has. */
  readonly weights: readonly { readonly name: string; readonly isTrained: boolean }[];
  /** The script's `layerSettings`, with objects split. */
  readonly settings: readonly Readonly<Record<string, string>>[];
  /** A name for each of the model's metrics, which are those after the loss in `metricsNames`. */
  readonly metricNames: readonly string[];
  /** Whether its layers, losses and metrics are all TF.js's own. */
  readonly isBuiltIn?: boolean;
}

/** The parts of a compiled model that may hold code of the script. */
export interface ScriptModel extends Pick<CompileArgs, 'loss' | 'metrics'> {
  readonly config: ReturnType<LayersModel['getConfig']>;
  /** The script's own classes, by the names that `config` has for them. */
  readonly classes: Readonly<Record<string, { fromConfig: unknown }>>;
}

/**
 * Computes the loss of a batch without the losses of layers, and the metrics in the order of
 * `metricsNames`, as `model.fit` does. `batch` has the targets, and may have class weights.
 */
export function lossAndMetrics(
  tf: Tf,
  model: LayersModel,
  outputs: readonly Tensor[],
  batch: Readonly<Record<string, Tensor | undefined>>,
): [Scalar, ...Scalar[]] {
  const meanOf = (compute: MetricFunction, output: number, weights?: Tensor): Scalar => {
    const values = tf.cast(compute(batch[`y${output}`]!, outputs[output]!), 'float32');
    return tf.mean(weights === undefined ? values : tf.mul(values, weights));
  };
  const losses = model.lossFunctions.map((loss, output) =>
    meanOf(loss, output, batch[`w${output}`]),
  );
  // With several outputs, the first metrics are their losses.
  const metrics = model.metricsTensors.map(
    ([metric, output], index) =>
      (losses.length > 1 ? losses[index] : undefined) ?? meanOf(metric, output),
  );
  return [losses.reduce((sum, loss) => tf.add(sum, loss)), ...metrics];
}

/** Names the file of a script's further model, which lies beside the recipe of its first. */
export const nameRecipeFile = (hash: string): string => `recipe-${hash.slice(0, 16)}.cjs`;

export function compiledModelRecipe(
  facts: CompiledModel,
  scriptOf: (tf: Tf) => ScriptModel,
): Recipe {
  const { batchSize, data, optimizer, metricNames } = facts;
  const fields = Object.keys(data);
  const unweighted = fields.filter((name) => !name.startsWith('w'));
  let compiled: LayersModel;

  function measure(context: object, names: readonly string[]) {
    const { tf, networks } = context as { tf: Tf; networks: { model: Apply } };
    const batch = Object.fromEntries(
      names.map((name) => [name, (context as Record<string, Tensor>)[name]]),
    );
    const outputs = networks.model(...compiled.inputs.map((_, index) => batch[`x${index}`]!));
    const [loss, ...metrics] = lossAndMetrics(tf, compiled, [outputs].flat(), batch);
    return {
      loss,
      metrics: Object.fromEntries(metricNames.map((name, index) => [name, metrics[index]!])),
    };
  }

  function evaluate(context: object): Record<string, Scalar> {
    const { loss, metrics } = measure(context, unweighted);
    return { loss, ...metrics };
  }

  return {
    name: 'fit',
    isFromScript: true,
    ...(facts.isBuiltIn === true && { isPure: true }),
    normalizesAsModelFit: true,
    batchSize,
    epochs: 1,
    data,
    inputs: {},
    networks: { model: (tf) => (compiled = rebuild(tf, facts, scriptOf(tf))) },
    optimizers: { model: optimizer },
    phases: [
      {
        name: 'fit',
        updates: 'model',
        inputs: fields,
        loss: (context) => measure(context, fields),
      },
    ],
    evaluations: [{ name: 'validation', inputs: unweighted, metrics: evaluate }],
  };
}

function rebuild(tf: Tf, facts: CompiledModel, script: ScriptModel): LayersModel {
  const { config, classes, ...compileArgs } = script;
  const model = withClasses(tf, classes, () =>
    asInScript(tf, () => tf.LayersModel.fromConfig(tf.LayersModel, config) as LayersModel),
  );
  checkSettings(model, facts.settings);
  nameAndFreeze(model, facts.weights);
  model.compile({ optimizer: 'sgd', ...compileArgs });
  return model;
}

/** Registers classes for one model only: the script's next one may mean another class by the same name. */
function withClasses(
  tf: Tf,
  classes: ScriptModel['classes'],
  build: () => LayersModel,
): LayersModel {
  const registry = tf.serialization.SerializationMap.getMap();
  const { classNameMap } = registry;
  const own = Object.entries(classes).map(([name, type]) => [name, [type, type.fromConfig]]);
  registry.classNameMap = { ...classNameMap, ...(Object.fromEntries(own) as typeof classNameMap) };
  try {
    return build();
  } finally {
    registry.classNameMap = classNameMap;
  }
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
  const mayBeRefused = (initializer: unknown): boolean =>
    isOwnClass(initializer!.constructor) ||
    ['Orthogonal', 'Identity'].includes(builtInClassOf(initializer)!);
  prototype.addWeight = function (name, shape, dtype, ownInitializer, regularizer, ...rest) {
    const initializer = mayBeRefused(ownInitializer)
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

/** The arguments that every layer takes, and that `getConfig()` returns in another form or not. */
const baseArguments = ['inputShape', 'inputDType', 'batchSize', 'trainable', 'weights'];

/**
 * Whether a setting may differ since it lies in a constructor's argument that the layer has kept.
 * A rebuilt layer's argument has all of `getConfig()`, defaults included, and `customObjects`.
 */
function mayDiffer(name: string, inScript: object, rebuilt: object): boolean {
  const [field, member = ''] = name.split('.');
  const isArgument = `${field}.customObjects` in rebuilt;
  return isArgument && (!(name in inScript) || baseArguments.includes(member));
}

function checkSettings(model: LayersModel, wanted: CompiledModel['settings']): void {
  const layers = allLayers(model);
  const shown = (text = 'not set'): string => (text.length > 60 ? `${text.slice(0, 57)}...` : text);
  for (const [index, found] of layerSettings(model, { splitsObjects: true }).entries()) {
    const own = wanted[index] ?? {};
    const name = Object.keys({ ...own, ...found }).find(
      (each) => own[each] !== found[each] && !mayDiffer(each, own, found),
    );
    if (name !== undefined)
      refuse(
        `Workers cannot rebuild the layer '${layers[index]!.name}': its '${name}' is ${shown(own[name])} in the script, and ${shown(found[name])} when it is built from its getConfig(). Let getConfig() return all that the constructor needs, and do not change the layer afterwards.`,
      );
  }
}

/** Gives the weights the script's names, and trains exactly those that the script trains. */
function nameAndFreeze(model: LayersModel, wanted: CompiledModel['weights']): void {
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
