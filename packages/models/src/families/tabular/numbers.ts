/**
 * Predicts one column of a table from the others: a number, or a class. Numbers are standardized,
 * and classes become one-hot vectors. A missing number is replaced by the mean, and a missing class
 * by zeros. Each number is also encoded piecewise linearly, by the bins between its quantiles
 * (Gorishniy et al. 2022): so the network finds thresholds as easily as a tree does.
 */
import {
  type DataSpec,
  defineRecipe,
  type RecipeArguments,
  type Recipe,
  elementCount,
  type EvaluationContext,
  type EvaluationSpec,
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
/**
 * The feature of a bin goes from minus this to this. It is small beside the number itself, so that
 * the network learns smooth trends first, and steps only where many rows show them.
 */
const binHeight = 0.15;
/** In deviations. The slope of a narrower bin might overflow float32. */
const narrowestBin = 1e-6;
/** The fewest rows of which some are set aside: fewer than ten could not choose a model. */
const fewestValidated = 50;
/** The most classes that are ranked: the coordinator keeps a score of each for every row. */
const mostClassesRanked = 100;
/** The most classes that are measured one by one: each takes two of an evaluation's 32 metrics. */
const mostClassesMeasured = 15;

type Column = readonly [name: string, spec: NumberSpec];
type Input = readonly [name: string, spec: DataSpec];
/** A bin of one of the features, from `low` to `high` in standardized units. */
type Bin = Readonly<{ name: string; feature: number; low: number; high: number }>;
type Context = EvaluationContext<'predictor', never, string>;
type Means = Readonly<Record<string, number>>;
type Values = Readonly<Record<string, Tensor>>;

const defaults: Settings = {
  /** Name of the column to predict; empty for the usual one. */
  predict: '',
  /** Number of units in each hidden layer. */
  width: 128,
  /** The most bins into which a column of numbers is cut. 0: the network gets only the number. */
  pieces: 32,
  /** AdamW's weight decay. */
  weightDecay: 0.5,
  /** The decay of the moving average of the weights, which predicts. 0: the weights themselves do. */
  average: 0.99,
  /** Whether predictions stay above 0 if the training rows have no negative target. */
  positive: true,
};

/** A network of the numbers alone, trained by Adam. */
const plain = { pieces: 0, weightDecay: 0, average: 0 };

export const numbers = defineRecipe(recipeFor, defaults, {
  target: 'predict',
  quantiles: 'pieces',
  settingsIfPrivate: { ...plain, width: 64 },
  formerSettings: plain,
});

function recipeFor({ data, samples, settings, epsilon, target: ofTable }: RecipeArguments): Recipe {
  const columns = Object.entries(data).filter(isColumn);
  const [name, target] = targetAmong(columns, String(settings['predict']));
  const others = columns.filter(([other]) => other !== name);
  // Without any other column, the data has images.
  const inputs: Input[] =
    others.length === 0
      ? [['image', data.image]]
      : others.map(([other, spec]) => [other, asInput(spec, ofTable !== undefined)]);
  const read = [...inputs.map(([input]) => input), name];
  const bins = binsOf(inputs);
  const length = inputs.reduce((sum, [, spec]) => sum + widthOf(spec), bins.length);
  const width = Number(settings['width']);
  const sizes = [length, width, width, target.classes ?? 1];
  const output = ({ tf, networks, ...values }: Context): Tensor =>
    networks.predictor(withBins(tf, bins, featuresOf(tf, inputs, values)));
  const floor = settings['positive'] === true ? findFloor(target, ofTable?.least) : undefined;
  // A class that only the test split has is missing, and so counts as a wrong answer.
  const classes = ofTable?.classCounts === undefined ? target : { ...target, missing: -1 };
  const last = ofTable?.lastValueField;
  return defineRecipe({
    name: 'numbers',
    ...(epsilon === undefined && others.length > 0
      ? planTraining(
          samples,
          inputs.length,
          sizes,
          target.classes === undefined ? 'error' : 'log_loss',
        )
      : planShortTraining(samples)),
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
          denseNetwork(tf, 'predictor', sizes, {
            output: { name: 'prediction' },
          }),
        ),
    },
    phases: [
      {
        name: `predict_${name}`.slice(0, 64),
        updates: 'predictor',
        inputs: read,
        loss: (context) => ({ loss: lossOf(context.tf, target, output(context), context[name]!) }),
      },
    ],
    evaluations: [evaluationOf([name, target], ofTable, read, output)],
    predict: {
      target: name,
      inputs: inputs.map(([input]) => input),
      output,
    },
    ...(others.length > 0 && {
      featureNames: [...inputs.flatMap(namesOf), ...bins.map((bin) => bin.name)],
    }),
    optimizers: { predictor: optimizerOf(settings) },
  });
}

/** `read`: the fields that the loss reads. `output`: computes the network's predictions. */
function evaluationOf(
  [name, target]: Column,
  ofTable: RecipeArguments['target'],
  read: readonly string[],
  output: (context: Context) => Tensor,
): EvaluationSpec<'predictor', never> {
  // Runs that were not given a target have neither, and so no baselines.
  const { classCounts: counts, lastValueField: last } = ofTable ?? {};
  return {
    name: 'test',
    inputs: last === undefined ? read : [...read, last],
    metrics(context) {
      const [{ tf }, predicted, actual] = [context, output(context), context[name]!];
      return {
        ...(target.classes === undefined
          ? errorsOf(tf, target, ofTable !== undefined, predicted, actual)
          : {
              ...hitsOf(tf, counts, predicted, actual),
              log_loss: lossOf(tf, target, predicted, actual),
            }),
        ...(last !== undefined && scoreLastValues(tf, target, context[last]!, actual)),
      };
    },
    summarize: (means) =>
      counts === undefined
        ? means
        : { ...accuraciesOf(counts, means), log_loss: means['log_loss']! },
    ...((target.classes ?? Infinity) <= mostClassesRanked && {
      ranking: (context: Context) =>
        rankingOf(context.tf, target, counts, output(context), context[name]!),
    }),
  };
}

function optimizerOf(settings: Settings): Recipe['optimizers'][string] {
  const [weightDecay, decay] = [Number(settings['weightDecay']), Number(settings['average'])];
  return {
    ...(weightDecay === 0 ? { kind: 'adam' } : { kind: 'adamw', weightDecay }),
    learningRate: 3e-3,
    schedule: { kind: 'cosine', to: 0.01 },
    ...(decay > 0 && { average: { decay, warmup: true } }),
  };
}

/**
 * The longest that a run trains, and when it stops earlier. Batch and steps grow with the rows, and
 * a large network or a wide table gets fewer steps. `sizes`: those of its layers.
 */
function planTraining(
  samples: number,
  columns: number,
  sizes: readonly number[],
  metric: string,
): Pick<Recipe, 'batchSize' | 'epochs' | 'earlyStopping'> {
  const batchSize = 32 * Math.min(8, Math.ceil(samples / 512));
  const weights = sizes.slice(1).reduce((sum, size, layer) => sum + size * sizes[layer]!, 0);
  // Reading a column takes about as long as computing with 1,500 weights.
  const wanted = Math.min(50 * Math.sqrt(samples), 4000, 3e8 / (weights + 1500 * columns));
  const epochs = Math.max(2, Math.min(200, Math.ceil((wanted * batchSize) / samples)));
  // Up to 30 evaluations and two in an epoch, after round numbers of steps.
  const everySteps = 10 * Math.ceil((Math.max(epochs / 30, 0.5) * samples) / batchSize / 10);
  // 200 rows, within these bounds.
  const share = Math.min(0.2, Math.max(0.1, Math.round(20_000 / samples) / 100));
  return {
    batchSize,
    epochs,
    earlyStopping: {
      share: samples < fewestValidated ? 0 : share,
      metric,
      everySteps,
      patienceSteps: 8 * everySteps,
    },
  };
}

/** For images, and for a private run, whose noise grows with its steps: about 30,000 samples. */
function planShortTraining(samples: number): Pick<Recipe, 'batchSize' | 'epochs'> {
  return {
    batchSize: samples < 5000 ? 32 : 256,
    epochs: Math.min(200, Math.max(5, Math.ceil(30_000 / samples))),
  };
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

/** The names of an input's features, by which `--init-from` finds their weights. */
function namesOf([name, spec]: Input): string[] {
  const names = 'names' in spec ? spec.names : undefined;
  return Array.from({ length: widthOf(spec) }, (_, index) =>
    classesOf(spec) === undefined ? `${name}[${index}]` : `${name}=${names?.[index] ?? index}`,
  );
}

/** The bins of all numbers. One with two values has none, which would only repeat it. */
function binsOf(inputs: readonly Input[]): Bin[] {
  const bins: Bin[] = [];
  let first = 0;
  for (const [field, spec] of inputs) {
    const { quantiles = [], mean = 0, deviation = 1 } = spec as NumberSpec;
    const [means, deviations] = [[mean].flat(), [deviation].flat()];
    for (const [element, ends] of quantiles.entries()) {
      if (ends.length < 3) continue;
      const scaled = ends.map((end) => (end - means[element]!) / deviations[element]!);
      for (const [bin, high] of scaled.slice(1).entries()) {
        const name = `${field}[${element}]>${ends[bin]}`;
        bins.push({ name, feature: first + element, low: scaled[bin]!, high });
      }
    }
    first += widthOf(spec);
  }
  return bins;
}

/** Appends a feature for each bin, which rises from its low end to its high end, and is flat beyond. */
function withBins(tf: Tf, bins: readonly Bin[], features: Tensor): Tensor {
  if (bins.length === 0) return features;
  const indices = tf.tensor1d(
    bins.map(({ feature }) => feature),
    'int32',
  );
  const middles = tf.tensor1d(bins.map(({ low, high }) => (low + high) / 2));
  const slopes = tf.tensor1d(bins.map(({ low, high }) => 2 / Math.max(high - low, narrowestBin)));
  const rising = tf.mul(tf.sub(tf.gather(features, indices, 1), middles), slopes);
  return tf.concat([features, tf.mul(tf.clipByValue(rising, -1, 1), binHeight)], 1);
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
 * The probability of each class, and whether a row has it. Of two classes only one is ranked: that
 * which is called 1, true or yes, or else the rarer.
 */
function rankingOf(
  tf: Tf,
  { classes, names = ['0', '1'] }: NumberSpec,
  counts: readonly number[] | undefined,
  logits: Tensor,
  actual: Tensor,
): Record<'scores' | 'positives', Tensor> {
  const [scores, positives] = [tf.softmax(logits), oneHot(tf, actual, classes!)];
  if (classes !== 2) return { scores, positives };
  const named = names.findIndex((name) => /^(1|true|yes)$/i.test(name));
  const positive = named >= 0 ? named : Number(counts === undefined || counts[1]! <= counts[0]!);
  const own = (all: Tensor): Tensor => tf.slice(all, [0, positive], [-1, 1]);
  return { scores: own(scores), positives: own(positives) };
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
  // With the most classes, no metric is left for the accuracy, which is then the sum of their hits.
  const hits: Record<string, Tensor> =
    counts?.length === mostClassesMeasured ? {} : { accuracy: tf.mean(isRight) };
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
    accuracy: accuracy ?? groups.reduce((sum, { hits }) => sum + hits, 0),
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
