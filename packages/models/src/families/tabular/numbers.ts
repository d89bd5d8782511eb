/**
 * Predicts one column of a table from the others: a number, or a class if the column holds words. Numbers are standardized, and classes
 * become one-hot vectors. A missing number is replaced by the mean, and a missing class by zeros.
 */
import { type DataSpec, defineRecipe, elementCount, type NumberSpec, type Settings, type Tensor, type Tf } from '@lockstep/shared';
import { denseNetwork } from '../../layers/dense-network.ts';

/** Name of the column to predict if the user names none. Without such a column, it is the last. */
const usualTargets = /^(target|label|class|y|price)$/i;
/** About how many rows of the table a run reads in all epochs together. It has 5 to 200 epochs. */
const rowsRead = 30_000;

type Column = readonly [name: string, spec: NumberSpec];
type Input = readonly [name: string, spec: DataSpec];
type Values = Readonly<Record<string, Tensor>>;

const defaults: Settings = {
  /** Name of the column to predict; empty for the usual one. */
  predict: '',
  /** Number of units in each hidden layer. */
  width: 64,
};

export const numbers = defineRecipe(({ data, samples, settings }) => {
  const columns = Object.entries(data).filter(isColumn);
  const [name, target] = targetAmong(columns, String(settings['predict']));
  const others = columns.filter(([other]) => other !== name);
  // Without any other column, the data has images.
  const inputs: Input[] = others.length === 0 ? [['image', data.image]] : others.map(([other, spec]) => [other, asInput(spec)]);
  const read = [...inputs.map(([input]) => input), name];
  const length = inputs.reduce((sum, [, spec]) => sum + widthOf(spec), 0);
  const width = Number(settings['width']);
  return defineRecipe({
    name: 'numbers',
    batchSize: samples < 5000 ? 32 : 256,
    epochs: Math.min(200, Math.max(5, Math.ceil(rowsRead / samples))),
    data: { ...Object.fromEntries(inputs), [name]: target.classes === undefined ? standardized(target) : target },
    inputs: {},
    networks: {
      predictor: (tf) => denseNetwork(tf, 'predictor', [length, width, width, target.classes ?? 1], { output: { name: 'prediction' } }),
    },
    phases: [
      {
        name: `predict_${name}`.slice(0, 64),
        updates: 'predictor',
        inputs: read,
        loss({ tf, networks, ...values }) {
          const predicted = networks.predictor(featuresOf(tf, inputs, values));
          return { loss: lossOf(tf, target, predicted, values[name]!) };
        },
      },
    ],
    evaluations: [
      {
        name: 'test',
        inputs: read,
        metrics: ({ tf, networks, ...values }) => metricsOf(tf, target, networks.predictor(featuresOf(tf, inputs, values)), values[name]!),
      },
    ],
    optimizers: { predictor: { kind: 'adam', learningRate: 3e-3, schedule: { kind: 'cosine', to: 0.01 } } },
  });
}, defaults);

function featuresOf(tf: Tf, inputs: readonly Input[], values: Values): Tensor {
  const parts = inputs.map(([name, spec]) => {
    const column = values[name]!;
    return tf.cast(classesOf(spec) === undefined ? tf.reshape(column, [-1, widthOf(spec)]) : tf.oneHot(column, widthOf(spec)), 'float32');
  });
  return tf.concat(parts, 1);
}

function lossOf(tf: Tf, { classes }: NumberSpec, predicted: Tensor, actual: Tensor): Tensor {
  if (classes === undefined) return tf.losses.meanSquaredError(actual, tf.squeeze(predicted, [1]));
  return tf.losses.softmaxCrossEntropy(tf.oneHot(actual, classes), predicted);
}

/** Measures predictions: the accuracy for classes; the mean absolute error for numbers, in the units of their column. */
function metricsOf(tf: Tf, { classes, deviation }: NumberSpec, predicted: Tensor, actual: Tensor): Values {
  if (classes !== undefined) return { accuracy: tf.mean(tf.cast(tf.equal(tf.argMax(predicted, 1), actual), 'float32')) };
  const unit = typeof deviation === 'number' ? deviation : 1;
  return { error: tf.mul(tf.losses.absoluteDifference(actual, tf.squeeze(predicted, [1])), unit) };
}

/** Whether a field is a column of the table. Data without labels has a `label` of one class, which is not a column. */
function isColumn(field: readonly [string, DataSpec]): field is [string, NumberSpec] {
  const [name, spec] = field;
  if ('range' in spec || (name === 'label' && spec.classes === 1)) return false;
  return spec.dtype === 'float32' || (spec.classes !== undefined && spec.shape.length === 0);
}

function targetAmong(columns: readonly Column[], wanted: string): Column {
  const single = columns.filter(([, { shape }]) => shape.length === 0);
  const named = (find: (name: string) => boolean): Column | undefined => single.find(([name]) => find(name));
  const found =
    wanted === ''
      ? (named((name) => usualTargets.test(name)) ?? single.at(-1))
      : (named((name) => name === wanted) ?? named((name) => name.toLowerCase() === wanted.toLowerCase()));
  if (found !== undefined) return found;
  throw new Error(wanted === '' ? 'there is no column of single numbers or words to predict' : `there is no column '${wanted}' to predict`);
}

const classesOf = (spec: DataSpec): number | undefined => ('classes' in spec ? spec.classes : undefined);
const widthOf = (spec: DataSpec): number => classesOf(spec) ?? elementCount(spec.shape);

function asInput(spec: NumberSpec): NumberSpec {
  if (spec.classes !== undefined) return { ...spec, missing: -1 };
  return typeof spec.mean === 'number' ? { ...standardized(spec), missing: 'mean' } : standardized(spec);
}

/** Marks a field to be standardized, unless Lockstep has not computed its mean, since the data is too large for memory. */
function standardized(spec: NumberSpec): NumberSpec {
  return spec.mean === undefined ? spec : { ...spec, standardize: true };
}
