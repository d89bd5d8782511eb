/**
 * Predicts one column of a table from the others: a number, or a class. Numbers are standardized,
 * and classes become one-hot vectors. A missing number is replaced by the mean, and a missing class
 * by zeros.
 */
import {
  type DataSpec,
  defineRecipe,
  type RecipeArguments,
  type Recipe,
  elementCount,
  type LayersModel,
  type NumberSpec,
  type Settings,
  type Tensor,
  type Tf,
} from '@lockstep/shared';
import { denseNetwork } from '../../layers/dense-network.ts';

/**
 * Name of the array to predict if the user names none. Without such an array, it is the last. Of a
 * table, Lockstep chooses the column.
 */
const commonTargetNames = /^(target|label|class|y|price)$/i;
/** About how many rows of the table a run reads in all epochs together. It has 5 to 200 epochs. */
const rowsRead = 30_000;
/** The most classes that are measured one by one: each takes two of an evaluation's 32 metrics. */
const mostClassesMeasured = 15;

type Column = readonly [name: string, spec: NumberSpec];
type Input = readonly [name: string, spec: DataSpec];
type Means = Readonly<Record<string, number>>;
type Values = Readonly<Record<string, Tensor>>;

const defaults: Settings = {
  /** Name of the column to predict; empty for the usual one. */
  predict: '',
  /** Number of units in each hidden layer. */
  width: 64,
  /** Whether predictions stay above 0 if the training rows have no negative target. */
  positive: true,
};

export const numbers = defineRecipe(recipeFor, defaults, { target: 'predict' });

function recipeFor({ data, samples, settings, target: ofTable }: RecipeArguments): Recipe {
  const columns = Object.entries(data).filter(isColumn);
  const [name, target] = targetAmong(columns, String(settings['predict']));
  const others = columns.filter(([other]) => other !== name);
  // Without any other column, the data has images.
  const inputs: Input[] =
    others.length === 0
      ? [['image', data.image]]
      : others.map(([other, spec]) => [other, asInput(spec, ofTable !== undefined)]);
  const read = [...inputs.map(([input]) => input), name];
  const length = inputs.reduce((sum, [, spec]) => sum + widthOf(spec), 0);
  const width = Number(settings['width']);
  const floor = settings['positive'] === true ? findFloor(target, ofTable?.least) : undefined;
  // Metrics are part of a worker's fingerprint: runs that were not given a target keep theirs.
  const counts = ofTable?.classCounts;
  // A class that only the test split has is missing, and so counts as a wrong answer.
  const classes = counts === undefined ? target : { ...target, missing: -1 };
  const last = ofTable?.lastValueField;
  return defineRecipe({
    name: 'numbers',
    batchSize: samples < 5000 ? 32 : 256,
    epochs: Math.min(200, Math.max(5, Math.ceil(rowsRead / samples))),
    data: {
      ...Object.fromEntries(inputs),
      [name]: target.classes === undefined ? standardized(target) : classes,
      ...(last !== undefined && { [last]: asInput(target, true) }),
    },
    inputs: {},
    networks: {
      predictor: (tf) =>
        addSoftFloor(
          tf,
          floor,
          denseNetwork(tf, 'predictor', [length, width, width, target.classes ?? 1], {
            output: { name: 'prediction' },
          }),
        ),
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
        inputs: last === undefined ? read : [...read, last],
        metrics({ tf, networks, ...values }) {
          const predicted = networks.predictor(featuresOf(tf, inputs, values));
          const actual = values[name]!;
          return {
            ...(target.classes === undefined
              ? errorsOf(tf, target, ofTable !== undefined, predicted, actual)
              : hitsOf(tf, counts, predicted, actual)),
            ...(last !== undefined && scoreLastValues(tf, target, values[last]!, actual)),
          };
        },
        summarize: (means) => (counts === undefined ? means : accuraciesOf(counts, means)),
      },
    ],
    predict: {
      target: name,
      inputs: inputs.map(([input]) => input),
      output: ({ tf, networks, ...values }) => networks.predictor(featuresOf(tf, inputs, values)),
    },
    optimizers: {
      predictor: { kind: 'adam', learningRate: 3e-3, schedule: { kind: 'cosine', to: 0.01 } },
    },
  });
}

/**
 * Returns a lower bound for predictions, in standardized units, if the target is never negative.
 * Returns undefined if it can be negative, or if 0 is too far below its mean to be reached.
 */
function findFloor({ mean, deviation }: NumberSpec, least = -1): number | undefined {
  if (
    least < 0 ||
    typeof mean !== 'number' ||
    typeof deviation !== 'number' ||
    mean > 100 * deviation
  )
    return undefined;
  // Not 0 itself, which rounding could make negative.
  return (Math.max(least / 2, 1e-6 * (mean + deviation)) - mean) / deviation;
}

/**
 * Bends the outputs of a network softly where they near the floor, and leaves the others as they
 * are. It is part of the exported model.
 */
function addSoftFloor(tf: Tf, floor: number | undefined, network: LayersModel): LayersModel {
  if (floor === undefined) return network;
  const sharpness = 4;
  const bend = [
    tf.layers.rescaling({ name: 'from-floor', scale: sharpness, offset: -sharpness * floor }),
    tf.layers.activation({ name: 'positive', activation: 'softplus' }),
    tf.layers.rescaling({ name: 'standardized', scale: 1 / sharpness, offset: floor }),
  ];
  for (const layer of bend) (network as ReturnType<Tf['sequential']>).add(layer);
  return network;
}

function featuresOf(tf: Tf, inputs: readonly Input[], values: Values): Tensor {
  const parts = inputs.map(([name, spec]) => {
    const column = values[name]!;
    return tf.cast(
      classesOf(spec) === undefined
        ? tf.reshape(column, [-1, widthOf(spec)])
        : oneHot(tf, column, widthOf(spec)),
      'float32',
    );
  });
  return tf.concat(parts, 1);
}

/** TensorFlow.js's `oneHot` refuses a single class. */
function oneHot(tf: Tf, column: Tensor, classes: number): Tensor {
  return classes === 1
    ? tf.reshape(tf.equal(column, tf.scalar(0, 'int32')), [-1, 1])
    : tf.oneHot(column, classes);
}

function lossOf(tf: Tf, { classes }: NumberSpec, predicted: Tensor, actual: Tensor): Tensor {
  if (classes === undefined) return tf.losses.meanSquaredError(actual, tf.squeeze(predicted, [1]));
  return tf.losses.softmaxCrossEntropy(tf.oneHot(actual, classes), predicted);
}

/**
 * The mean absolute error in the units of the column, beside that of always predicting the mean,
 * which standardizing has made 0.
 */
function errorsOf(
  tf: Tf,
  { deviation }: NumberSpec,
  hasBaseline: boolean,
  predicted: Tensor,
  actual: Tensor,
): Values {
  const unit = typeof deviation === 'number' ? deviation : 1;
  const error = tf.mul(tf.losses.absoluteDifference(actual, tf.squeeze(predicted, [1])), unit);
  return hasBaseline ? { error, baseline_error: tf.mul(tf.mean(tf.abs(actual)), unit) } : { error };
}

/** The baseline of a time series, the naive forecast: each row repeats the last known value. */
function scoreLastValues(tf: Tf, target: NumberSpec, last: Tensor, actual: Tensor): Values {
  return target.classes === undefined
    ? { last_value_error: errorsOf(tf, target, false, tf.expandDims(last, 1), actual)['error']! }
    : { last_value_accuracy: tf.mean(tf.cast(tf.equal(last, actual), 'float32')) };
}

/**
 * The classes whose rows are measured together: each alone, or of many classes the commonest, and
 * those rarer than the average.
 */
function groupsOf(counts: readonly number[]): number[][] {
  const classes = counts.map((_, index) => index);
  if (counts.length <= mostClassesMeasured) return classes.map((index) => [index]);
  const average = counts.reduce((sum, count) => sum + count) / counts.length;
  return [
    [counts.indexOf(Math.max(...counts))],
    classes.filter((index) => counts[index]! < average),
  ];
}

/**
 * The accuracy; and for each group of classes, the share of all rows that are in it, and that are
 * in it and predicted rightly.
 */
function hitsOf(
  tf: Tf,
  counts: readonly number[] | undefined,
  predicted: Tensor,
  actual: Tensor,
): Values {
  const isRight = tf.cast(tf.equal(tf.argMax(predicted, 1), actual), 'float32');
  const hits: Record<string, Tensor> = { accuracy: tf.mean(isRight) };
  if (counts === undefined) return hits;
  const classes = tf.cast(tf.oneHot(actual, counts.length), 'float32');
  for (const [index, group] of groupsOf(counts).entries()) {
    const isInGroup = tf.sum(
      tf.mul(
        classes,
        counts.map((_, each) => Number(group.includes(each))),
      ),
      1,
    );
    hits[`share${index}`] = tf.mean(isInGroup);
    hits[`hits${index}`] = tf.mean(tf.mul(isInGroup, isRight));
  }
  return hits;
}

/**
 * The accuracy, and the balanced accuracy: the mean recall of the classes in the split, in which a
 * rare class weighs as much as a common one. Each has its baseline: what always answering the
 * commonest class of the training split would get.
 */
function accuraciesOf(counts: readonly number[], means: Means): Means {
  const groups = groupsOf(counts).map((_, index) => ({
    share: means[`share${index}`]!,
    hits: means[`hits${index}`]!,
  }));
  const isMeasuredAlone = counts.length <= mostClassesMeasured;
  const commonest = groups[isMeasuredAlone ? counts.indexOf(Math.max(...counts)) : 0]!;
  const { accuracy, last_value_accuracy } = means;
  const accuracies = {
    accuracy: accuracy!,
    baseline_accuracy: commonest.share,
    ...(last_value_accuracy !== undefined && { last_value_accuracy }),
  };
  const recalls = groups
    .slice(isMeasuredAlone ? 0 : 1)
    .flatMap(({ share, hits }) => (share > 0 ? [hits / share] : []));
  if (recalls.length === 0) return accuracies;
  if (!isMeasuredAlone) return { ...accuracies, rare_accuracy: recalls[0]! };
  return {
    ...accuracies,
    balanced_accuracy: recalls.reduce((sum, recall) => sum + recall) / recalls.length,
    baseline_balanced_accuracy: Number(commonest.share > 0) / recalls.length,
  };
}

/**
 * Whether a field is a column of the table. Data without labels has a `label` of one class, which
 * is not a column.
 */
function isColumn(field: readonly [string, DataSpec]): field is [string, NumberSpec] {
  const [name, spec] = field;
  if ('range' in spec || (name === 'label' && spec.classes === 1)) return false;
  return spec.dtype === 'float32' || (spec.classes !== undefined && spec.shape.length === 0);
}

function targetAmong(columns: readonly Column[], wanted: string): Column {
  const single = columns.filter(([, { shape }]) => shape.length === 0);
  const named = (find: (name: string) => boolean): Column | undefined =>
    single.find(([name]) => find(name));
  const found =
    wanted === ''
      ? (named((name) => commonTargetNames.test(name)) ?? single.at(-1))
      : (named((name) => name === wanted) ??
        named((name) => name.toLowerCase() === wanted.toLowerCase()));
  if (found !== undefined) return found;
  throw new Error(
    wanted === ''
      ? 'there is no column of numbers or categories to predict'
      : `there is no column '${wanted}' to predict`,
  );
}

const classesOf = (spec: DataSpec): number | undefined =>
  'classes' in spec ? spec.classes : undefined;
const widthOf = (spec: DataSpec): number => classesOf(spec) ?? elementCount(spec.shape);

/** In a table, a date is several numbers, which may be missing too. */
function asInput(spec: NumberSpec, isOfTable: boolean): NumberSpec {
  if (spec.classes !== undefined) return { ...spec, missing: -1 };
  return typeof spec.mean === 'number' || (isOfTable && spec.mean !== undefined)
    ? { ...standardized(spec), missing: 'mean' }
    : standardized(spec);
}

/**
 * Marks a field to be standardized, unless Lockstep has not computed its mean, since the data is
 * too large for memory.
 */
function standardized(spec: NumberSpec): NumberSpec {
  return spec.mean === undefined ? spec : { ...spec, standardize: true };
}
