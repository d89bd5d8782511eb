/**
 * Generates rows like those of a table: a synthetic table. Each column is predicted from those
 * before it, as one of its cells: a category, a bin of numbers, or the missing value (NADE:
 * Larochelle & Murray 2011). How common each cell is, is known before training, so the network only
 * learns how columns depend on each other.
 */
import {
  defineRecipe,
  type RecipeArguments,
  type GivenColumn,
  type Recipe,
  type LayersModel,
  type NumberSpec,
  portableLog,
  type Settings,
  type Tensor,
  type Tf,
} from '@lockstep/shared';
import { featuresOf } from './column-features.ts';
import { dicePerValue, valueIn } from './values.ts';

/** The value that the recipe reads in place of a missing number. */
const missingNumber = -3e38;
const trainingSteps = 500;
/** The most features of all columns with which each has a weight for every other. */
const mostDirectFeatures = 256;
/**
 * A private run affords one weight for so many rows at an epsilon of 1: noise grows with the number
 * of weights.
 */
const rowsPerWeight = 12;

const optimizer = {
  kind: 'adam',
  learningRate: 0.015,
  schedule: { kind: 'cosine', to: 0.05 },
  average: { decay: 0.98 },
} as const;

const defaults: Settings = {
  /** About the number of bins of a column of numbers. */
  bins: 32,
  /** The most features of a column. 0: as many as the rows and epsilon allow, up to 256. */
  degree: 0,
  /** Number of units in the hidden layer, which a private run with few rows does without. */
  width: 64,
};

type Network = (rows: Tensor) => Tensor;
type Networks = Readonly<Record<string, Network>>;
type Values = Readonly<Record<string, Tensor>>;

/** The columns side by side. */
interface Layout {
  readonly columns: readonly GivenColumn[];
  /** The column of each cell, and of each feature. */
  readonly ofCells: readonly number[];
  readonly ofFeatures: readonly number[];
  readonly featureNames: readonly string[];
  /** The features of each cell: [cells, features]. */
  readonly features: Float32Array;
  /** The logarithm of each cell's count. */
  readonly prior: readonly number[];
}

export const table = defineRecipe(recipeFor, defaults, { columns: 'counts' });

function recipeFor({
  data,
  samples,
  settings,
  epsilon,
  columns: describedColumns,
}: RecipeArguments): Recipe {
  // Without a table, the labels are one.
  const columns = describedColumns ?? [
    {
      name: 'label',
      field: 'label',
      hasMissing: false,
      counts: Array<number>(data.label.classes).fill(1),
    },
  ];
  const affordable = epsilon === undefined ? Infinity : (samples * epsilon) / rowsPerWeight;
  const layout = layoutOf(
    columns,
    data,
    Number(settings['degree']) || degreeFor(columns, affordable),
  );
  const size = layout.ofFeatures.length;
  const isDirect = size <= mostDirectFeatures;
  const width =
    isDirect && affordable < 4 * size * Number(settings['width']) ? 0 : Number(settings['width']);
  const batchSize = Math.min(1024, Math.max(4, Math.ceil(samples / 8)));
  const fields = columns.map(({ field }) => field);
  const specOf = ({ field }: GivenColumn): NumberSpec => data[field] as NumberSpec;
  const natsOf = ({ tf, networks, ...values }: { tf: Tf; networks: Networks }): Tensor =>
    negativeLogLikelihood(tf, networks['predictor']!, layout, encoded(tf, columns, values));
  // Gradients are then about as long as --max-grad-norm allows. If all were clipped, unusual rows
  // would count less than they should.
  const scale = 1 / Math.sqrt((isDirect ? (size * size) / 2 : 0) + (size * width) / 2 + size);
  const recipe: Recipe = {
    name: 'table',
    batchSize,
    epochs: Math.max(1, Math.min(100, (trainingSteps * batchSize) / samples)),
    data: Object.fromEntries(
      columns.map((column) => [
        column.field,
        column.ranges ? { ...specOf(column), missing: missingNumber } : specOf(column),
      ]),
    ),
    inputs: {
      'cell-dice': { shape: [layout.ofCells.length], distribution: 'uniform' },
      'value-dice': { shape: [dicePerValue * columns.length], distribution: 'uniform' },
    },
    networks: { predictor: (tf) => networkOf(tf, size, isDirect, width) },
    phases: [
      {
        name: 'predict',
        updates: 'predictor',
        inputs: fields,
        loss(context) {
          const nats = natsOf(context);
          return { loss: context.tf.mul(nats, scale), metrics: { nats } };
        },
      },
    ],
    evaluations: [
      { name: 'test', inputs: fields, metrics: (context) => ({ loss: natsOf(context) }) },
    ],
    optimizers: { predictor: optimizer },
    generate: ({ tf, networks, ...dice }) =>
      generate(tf, networks, layout, dice['cell-dice']!, dice['value-dice']!),
    columns: columns.map((column) => ({
      name: column.name,
      ...(specOf(column).names && { names: specOf(column).names! }),
      ...(column.format && { format: column.format }),
    })),
    featureNames: layout.featureNames,
  };
  return epsilon === undefined ? recipe : withCalibration(recipe, layout);
}

/**
 * Adds a network that is one vector, which shifts the logits of generated rows, and the phase that
 * trains it.
 */
function withCalibration(recipe: Recipe, layout: Layout): Recipe {
  const shift = {
    name: 'shift',
    inputShape: [1],
    units: layout.ofFeatures.length,
    useBias: false,
    kernelInitializer: 'zeros',
  };
  return {
    ...recipe,
    networks: {
      ...recipe.networks,
      calibration: (tf) => tf.sequential({ layers: [tf.layers.dense(shift)] }),
    },
    phases: [
      ...recipe.phases,
      {
        name: 'calibrate',
        updates: 'calibration',
        inputs: ['cell-dice'],
        // Only the logged distance is no mean over the rows. Its gradient is one.
        isPerShard: true,
        loss: ({ tf, networks, ...dice }) => ({
          loss: calibrationLoss(tf, networks, layout, dice['cell-dice']!),
        }),
      },
    ],
    optimizers: { ...recipe.optimizers, calibration: optimizer },
  };
}

/** The most features of a column with which the pairs of all features are about `affordable`. */
function degreeFor(columns: readonly GivenColumn[], affordable: number): number {
  const lengths = columns.map((column) => featuresOf(column, mostDirectFeatures).length);
  const sizeAt = (degree: number): number =>
    lengths.reduce((sum, length) => sum + Math.min(length, degree), 0);
  let degree = mostDirectFeatures;
  while (degree > 1 && sizeAt(degree) * sizeAt(degree) > 2 * affordable) degree -= 1;
  return degree;
}

function layoutOf(
  columns: readonly GivenColumn[],
  data: RecipeArguments['data'],
  degree: number,
): Layout {
  // A column with one value has no feature, and a network needs some.
  const all = columns
    .map((column) => featuresOf(column, degree, (data[column.field] as NumberSpec).names))
    .map((own) => (own.length > 0 ? own : [{ name: '^0', values: [0] }]));
  const ofCells = columns.flatMap(({ counts }, column) => counts!.map(() => column));
  const ofFeatures = all.flatMap((own, column) => own.map(() => column));
  const features = new Float32Array(ofCells.length * ofFeatures.length);
  for (const [feature, { values }] of all.flat().entries()) {
    const first = ofCells.indexOf(ofFeatures[feature]!);
    values.forEach(
      (value, cell) => (features[(first + cell) * ofFeatures.length + feature] = value),
    );
  }
  const featureNames = all.flatMap((own, column) =>
    own.map(({ name }) => `${columns[column]!.field}${name}`),
  );
  return {
    columns,
    ofCells,
    ofFeatures,
    featureNames,
    features,
    prior: columns.flatMap(({ counts }) => counts!.map((count) => portableLog(count))),
  };
}

/** It begins at 0, where columns are independent. */
function networkOf(tf: Tf, size: number, isDirect: boolean, width: number): LayersModel {
  const inputs = tf.input({ name: 'features', shape: [null, size] });
  const effectsOf = (name: string, from: typeof inputs): typeof inputs =>
    tf.layers.dense({ name, units: size, kernelInitializer: 'zeros' }).apply(from) as typeof inputs;
  const hidden =
    width > 0 &&
    (tf.layers
      .dense({ name: 'hidden', units: width, activation: 'tanh' })
      .apply(inputs) as typeof inputs);
  const parts = [
    ...(isDirect ? [effectsOf('direct', inputs)] : []),
    ...(hidden ? [effectsOf('effects', hidden)] : []),
  ];
  const outputs =
    parts.length > 1 ? (tf.layers.add({ name: 'both' }).apply(parts) as typeof inputs) : parts[0]!;
  return tf.model({ name: 'predictor', inputs, outputs });
}

/**
 * Rows as [n, cells], with a 1 for the cell of each column. A number is in the nearest bin. A
 * missing value may have no cell.
 */
function encoded(tf: Tf, columns: readonly GivenColumn[], values: Values): Tensor {
  const parts = columns.map(({ field, ranges, hasMissing, counts }) => {
    const own = tf.cast(values[field]!, 'float32');
    // The first number of a date is its day.
    const value = own.rank > 1 ? tf.slice(own, [0, 0], [-1, 1]) : tf.reshape(own, [-1, 1]);
    const cell = ranges
      ? tf.sum(
          tf.cast(tf.greater(value, tf.tensor1d([-Infinity, ...bordersOf(ranges)])), 'float32'),
          1,
          true,
        )
      : value;
    const first = ranges ? 1 : 0;
    const ofMissing = tf.fill(value.shape, hasMissing ? first + counts!.length - 1 : -1);
    const known = tf.where(tf.equal(value, ranges ? missingNumber : -1), ofMissing, cell);
    return tf.cast(tf.equal(known, tf.range(first, first + counts!.length)), 'float32');
  });
  return tf.concat(parts, 1);
}

/** The highest float32 of each bin but the last, halfway to the next. */
function bordersOf({ lows, highs }: NonNullable<GivenColumn['ranges']>): number[] {
  return lows.slice(1).map((low, bin) => {
    const middle = Math.fround((highs[bin]! + low) / 2);
    return middle < Math.fround(low) ? middle : highs[bin]!;
  });
}

/** [columns, items], with a 1 where `holds` for the column of an item and that of the row. */
const maskOf = (
  tf: Tf,
  { columns }: Layout,
  items: readonly number[],
  holds: (own: number, column: number) => boolean,
): Tensor =>
  tf.tensor2d(columns.map((_, column) => items.map((own) => Number(holds(own, column)))));

const featureMatrix = (tf: Tf, { features, ofCells, ofFeatures }: Layout): Tensor =>
  tf.tensor2d(features, [ofCells.length, ofFeatures.length]);

const logitsOf = (tf: Tf, { prior }: Layout, matrix: Tensor, effects: Tensor): Tensor =>
  tf.add(tf.clipByValue(tf.matMul(effects, matrix, false, true), -50, 50), tf.tensor1d([...prior]));

/**
 * The mean over the rows, in nats. The network sees each row once for each column, with the columns
 * before that one.
 */
function negativeLogLikelihood(tf: Tf, network: Network, layout: Layout, rows: Tensor): Tensor {
  const matrix = featureMatrix(tf, layout);
  const before = maskOf(tf, layout, layout.ofFeatures, (own, column) => own < column);
  const [ownFeatures, ownCells] = [layout.ofFeatures, layout.ofCells].map((items) =>
    maskOf(tf, layout, items, (own, column) => own === column),
  );
  const effects = tf.sum(
    tf.mul(network(tf.mul(tf.expandDims(tf.matMul(rows, matrix), 1), before)), ownFeatures!),
    1,
  );
  const logits = logitsOf(tf, layout, matrix, effects);
  const byColumn = (values: Tensor): Tensor => tf.matMul(values, ownCells!, false, true);
  const normalizers = tf.mul(tf.log(byColumn(tf.exp(logits))), byColumn(rows));
  return tf.mean(tf.sub(tf.sum(normalizers, 1), tf.sum(tf.mul(logits, rows), 1)));
}

/**
 * Samples the cells of one column after the other, by the Gumbel-max trick. Returns each column's
 * cells, [n], and the logits from which they were sampled. `shift`: [1, features], which is added
 * to the network's effects.
 */
function sampleCells(
  tf: Tf,
  network: Network,
  layout: Layout,
  cellDice: Tensor,
  shift: Tensor | undefined,
) {
  const gumbel = tf.neg(tf.log(tf.neg(tf.log(tf.maximum(cellDice, 1e-20)))));
  const matrix = featureMatrix(tf, layout);
  let features: Tensor = tf.zeros([cellDice.shape[0], layout.ofFeatures.length]);
  return layout.columns.map(({ counts }, index) => {
    const first = layout.ofCells.indexOf(index);
    const own = (all: Tensor): Tensor => tf.slice(all, [0, first], [-1, counts!.length]);
    const logits = tf.tidy(() => {
      const effects = tf.squeeze(network(tf.expandDims(features, 1)), [1]);
      return own(
        logitsOf(tf, layout, matrix, shift === undefined ? effects : tf.add(effects, shift)),
      );
    });
    const cell = tf.argMax(tf.add(logits, own(gumbel)), 1);
    features = tf.add(
      features,
      tf.gather(tf.slice(matrix, [first, 0], [counts!.length, -1]), cell),
    );
    return { cell, logits };
  });
}

function generate(
  tf: Tf,
  networks: Networks,
  layout: Layout,
  cellDice: Tensor,
  valueDice: Tensor,
): Tensor {
  const sampled = sampleCells(
    tf,
    networks['predictor']!,
    layout,
    cellDice,
    networks['calibration']?.(tf.ones([1, 1])),
  );
  const diceAt = (index: number): Tensor =>
    tf.reshape(tf.slice(valueDice, [0, index], [-1, 1]), [-1]);
  const values = layout.columns.map((column, index) => {
    const dice = Array.from({ length: dicePerValue }, (_, each) =>
      diceAt(each * layout.columns.length + index),
    );
    return valueIn(tf, column, sampled[index]!.cell, dice);
  });
  return tf.stack(values, 1);
}

/**
 * Noise in the weights also changes how common each cell is. This loss shifts the logits of
 * generated rows back to the counts that were measured before training, as iterative proportional
 * fitting would. It reads no data, and so costs no privacy. Its value is the mean total variation
 * distance of the columns, and its gradient that of the likelihood of these counts.
 */
function calibrationLoss(tf: Tf, networks: Networks, layout: Layout, cellDice: Tensor): Tensor {
  const wanted = layout.columns.flatMap(({ counts }) => {
    const total = counts!.reduce((sum, count) => sum + count, 0);
    return counts!.map((count) => count / total);
  });
  return tf.customGrad((shift, save) => {
    const sampled = sampleCells(tf, networks['predictor']!, layout, cellDice, shift as Tensor);
    const shares = sampled.map(({ logits }) => tf.mean(tf.softmax(logits), 0, true));
    const surplus = tf.sub(tf.concat(shares, 1), tf.tensor2d([wanted]));
    (save as (kept: Tensor[]) => void)([tf.matMul(surplus, featureMatrix(tf, layout))]);
    return {
      value: tf.div(tf.sum(tf.abs(surplus)), 2 * layout.columns.length),
      gradFunc: (slope: Tensor, [gradient]: Tensor[]) => tf.mul(gradient!, slope),
    };
  })(networks['calibration']!(tf.ones([1, 1])));
}
