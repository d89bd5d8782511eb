/**
 * The recipe of a model that a script has compiled, for `fit`. Workers get a copy of its
 * layers, and TF.js's own `compile` says what the names of its losses and metrics mean.
 */
import {
  type Apply,
  type LayersModel,
  type NumberSpec,
  type OptimizerSpec,
  type Recipe,
  type Scalar,
  type Tensor,
  type Tf,
} from '@lockstep/shared';
import { listWeights } from '../inference/held-weights.ts';
import type { Code, CopiedValues, Reference } from './copied-values.ts';
import type { Weight } from '../inference/layer-settings.ts';
import { type FormerScriptModel, rebuild } from './former-script-model.ts';
import { readValues, refusing } from './value-reader.ts';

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
  /** A name for each of the model's metrics, which are those after the loss in `metricsNames`. */
  readonly metricNames: readonly string[];
  /** Whether its layers, losses and metrics are all TF.js's own. */
  readonly isBuiltIn?: boolean;
}

/** The copy of a compiled model, without the source text of its functions. */
export interface ScriptModel extends CopiedValues {
  readonly model: Reference;
  readonly loss: Reference;
  readonly metrics: Reference;
  /** Each of `weightsInOrder`. */
  readonly weights: readonly Reference[];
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

/** In the recipes that 0.16.0 and earlier have written, `script` is a function, and has all the code. */
export function compiledModelRecipe(
  facts: CompiledModel,
  script: ScriptModel | ((tf: Tf) => FormerScriptModel),
  code: readonly Code[] = [],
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
    const [loss, ...metrics] = withWeightsOf(networks.model, compiled, () =>
      lossAndMetrics(tf, compiled, [outputs].flat(), batch),
    );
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
    networks: {
      model: (tf) =>
        (compiled =
          typeof script === 'function'
            ? rebuild(tf, facts.weights, script(tf))
            : copyModel(tf, facts, script, code)),
    },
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

function copyModel(
  tf: Tf,
  facts: CompiledModel,
  script: ScriptModel,
  code: readonly Code[],
): LayersModel {
  const names = facts.weights.map(({ name }) => name);
  const { read, tensors } = readValues(tf, script, code, names);
  const model = read(script.model) as LayersModel;
  const weights = facts.weights.map(({ name, isTrained }, index) =>
    Object.assign(read(script.weights[index]!) as Weight, {
      originalName: name,
      trainable: isTrained,
    }),
  );
  // Exactly those weights are trained that the script trains, whatever its layers list.
  const all = weights as unknown as LayersModel['weights'];
  listWeights(
    model,
    all,
    all.filter(({ trainable }) => trainable),
  );
  // Layers may share weights, and the script's own `dispose` may need what was not copied.
  model.dispose = () => {
    tf.dispose(tensors);
    return { refCountAfterDispose: 0, numDisposedVariables: all.length };
  };
  const compileArgs = { loss: read(script.loss), metrics: read(script.metrics) };
  model.compile({ optimizer: 'sgd', ...compileArgs } as CompileArgs);
  return model;
}

/** A network does not give these to its recipe. */
const movingAverage = refusing(
  'A loss or a metric reads the moving averages of batch normalization, which only layers can do on workers.',
);

/** Runs code that may read the weights of a model, as a loss may, with those of the present pass. */
function withWeightsOf<Result>(network: Apply, model: LayersModel, run: () => Result): Result {
  const tensors = { ...network.weights, ...network.frozenWeights };
  const weights = model.weights as unknown as Weight[];
  const own = weights.map(({ val }) => val);
  for (const weight of weights)
    Object.assign(weight, { val: tensors[weight.originalName] ?? movingAverage });
  try {
    return run();
  } finally {
    weights.forEach((weight, index) => Object.assign(weight, { val: own[index] }));
  }
}
