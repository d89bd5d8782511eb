/**
 * The recipe `table` of stored runs whose columns are given by their bounds alone, with bins of
 * equal width. Its numbers must stay as they are.
 */
import {
  type RecipeArguments,
  type Recipe,
  type GivenColumn,
  type LayersModel,
  type NumberSpec,
  type Tensor,
  type Tf,
} from '@lockstep/shared';

/** The value that the recipe reads in place of a missing number. */
const missingNumber = -3e38;
const trainingSteps = 500;

/**
 * One of the values that a column can take: those from `start` to below `start + width`. NaN is a
 * missing one.
 */
interface Cell {
  readonly start: number;
  readonly width: number;
}

interface Column extends GivenColumn {
  /** Bins or categories; then 0 and the missing value, if the column has them. */
  readonly cells: readonly Cell[];
  readonly bins: number;
  /** The number of cells that the columns before it have. */
  readonly offset: number;
}

export function formerTable({
  data,
  samples,
  settings,
  columns: describedColumns,
}: RecipeArguments): Recipe {
  // Without a table, the labels are one.
  const found = describedColumns ?? [{ name: 'label', field: 'label', hasMissing: false }];
  const specOf = ({ field }: GivenColumn): NumberSpec => data[field] as NumberSpec;
  const columns = layOutColumns(found, specOf, Number(settings['bins']));
  const size = columns.reduce((sum, { cells }) => sum + cells.length, 0);
  const batchSize = Math.min(1024, Math.max(4, Math.ceil(samples / 8)));
  const fields = columns.map(({ field }) => field);
  const width = Number(settings['width']);
  const natsOf = ({
    tf,
    networks,
    ...values
  }: {
    tf: Tf;
    networks: Readonly<Record<string, Network>>;
  }): Tensor =>
    negativeLogLikelihood(tf, networks['predictor']!, columns, encoded(tf, columns, values));
  // Gradients are then about as long as --max-grad-norm allows. If all were clipped, unusual rows
  // would count less than they should.
  const scale = 1 / Math.sqrt(columns.length * width);
  return {
    name: 'table',
    batchSize,
    epochs: Math.max(1, Math.min(100, (trainingSteps * batchSize) / samples)),
    data: Object.fromEntries(
      columns.map((column) => [
        column.field,
        column.numbers ? { shape: [], dtype: 'float32', missing: missingNumber } : specOf(column),
      ]),
    ),
    inputs: {
      'cell-dice': { shape: [size], distribution: 'uniform' },
      'value-dice': { shape: [columns.length], distribution: 'uniform' },
    },
    networks: {
      predictor: (tf) => buildPredictor(tf, size, width),
    },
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
    optimizers: {
      predictor: {
        kind: 'adam',
        learningRate: 0.01,
        schedule: { kind: 'cosine', to: 0.05 },
        average: { decay: 0.98 },
      },
    },
    generate: ({ tf, networks, ...dice }) =>
      generate(tf, networks['predictor']!, columns, dice['cell-dice']!, dice['value-dice']!),
    featureNames: columns.flatMap((column) =>
      column.cells.map(({ start }) => `${column.field}=${specOf(column).names?.[start] ?? start}`),
    ),
    columns: columns.map((column) => ({
      name: column.name,
      ...(specOf(column).names && { names: specOf(column).names! }),
    })),
  };
}

/** Cuts each column into cells, and numbers those of all columns in a row. */
function layOutColumns(
  found: readonly GivenColumn[],
  specOf: (column: GivenColumn) => NumberSpec,
  bins: number,
): Column[] {
  const columns: Column[] = [];
  for (const column of found) {
    const last = columns.at(-1);
    columns.push({
      ...column,
      ...cellsOf(column, specOf(column), bins),
      offset: last ? last.offset + last.cells.length : 0,
    });
  }
  return columns;
}

function buildPredictor(tf: Tf, size: number, width: number): LayersModel {
  return tf.sequential({
    layers: [
      tf.layers.dense({
        name: 'hidden',
        inputShape: [null, size],
        units: width,
        activation: 'tanh',
      }),
      tf.layers.dense({ name: 'logits', units: size, kernelInitializer: 'zeros' }),
    ],
  });
}

type Network = (rows: Tensor) => Tensor;

function cellsOf(
  { numbers, hasMissing }: GivenColumn,
  { classes = 1 }: NumberSpec,
  mostBins: number,
): Pick<Column, 'cells' | 'bins'> {
  if (!Number.isInteger(mostBins) || mostBins < 1)
    throw new Error(`bins must be a whole number above 0, not ${mostBins}`);
  const { low = 0, high = classes, areWhole = true, hasZeros = false } = numbers ?? {};
  const width =
    numbers === undefined
      ? 1
      : areWhole
        ? Math.ceil((high - low) / mostBins)
        : (high - low) / mostBins;
  const bins = areWhole ? Math.ceil((high - low) / width) : mostBins;
  const cells = Array.from({ length: bins }, (_, bin) => ({
    start: low + bin * width,
    width: Math.min(width, high - low - bin * width),
  }));
  return {
    bins,
    cells: [
      ...cells,
      ...(hasZeros ? [{ start: 0, width: 0 }] : []),
      ...(hasMissing ? [{ start: NaN, width: 0 }] : []),
    ],
  };
}

/**
 * Rows as [n, cells], with a 1 for the cell of each column. A missing value has none, if the column
 * has no cell for it.
 */
function encoded(
  tf: Tf,
  columns: readonly Column[],
  values: Readonly<Record<string, Tensor>>,
): Tensor {
  const parts = columns.map(({ field, numbers, hasMissing, bins, cells }) => {
    const value = tf.reshape(tf.cast(values[field]!, 'float32'), [-1, 1]);
    const all = (cell: number): Tensor => tf.fill(value.shape, cell);
    let cell: Tensor = numbers
      ? tf.clipByValue(tf.floor(tf.div(tf.sub(value, numbers.low), cells[0]!.width)), 0, bins - 1)
      : value;
    if (numbers?.hasZeros === true) cell = tf.where(tf.equal(value, 0), all(bins), cell);
    cell = tf.where(
      tf.equal(value, numbers ? missingNumber : -1),
      all(hasMissing ? cells.length - 1 : -1),
      cell,
    );
    return tf.cast(tf.equal(cell, tf.range(0, cells.length)), 'float32');
  });
  return tf.concat(parts, 1);
}

/**
 * The mean over the rows, in nats. The network sees each row once for each column, with the columns
 * before that one.
 */
function negativeLogLikelihood(
  tf: Tf,
  network: Network,
  columns: readonly Column[],
  rows: Tensor,
): Tensor {
  const cells = Array.from({ length: rows.shape[1]! }, (_, cell) => cell);
  const maskOf = (isIn: (cell: number, column: Column) => boolean): Tensor =>
    tf.tensor2d(columns.map((column) => cells.map((cell) => Number(isIn(cell, column)))));
  const before = maskOf((cell, { offset }) => cell < offset);
  const own = maskOf(
    (cell, column) => cell >= column.offset && cell < column.offset + column.cells.length,
  );
  const logits = tf.clipByValue(
    tf.sum(tf.mul(network(tf.mul(tf.expandDims(rows, 1), before)), own), 1),
    -40,
    40,
  );
  const byColumn = (values: Tensor): Tensor => tf.matMul(values, own, false, true);
  const normalizers = tf.mul(tf.log(byColumn(tf.exp(logits))), byColumn(rows));
  return tf.mean(tf.sub(tf.sum(normalizers, 1), tf.sum(tf.mul(logits, rows), 1)));
}

/**
 * Samples one column after the other: a cell by the Gumbel-max trick, and a number anywhere in it.
 */
function generate(
  tf: Tf,
  network: Network,
  columns: readonly Column[],
  cellDice: Tensor,
  valueDice: Tensor,
): Tensor {
  const gumbel = tf.neg(tf.log(tf.neg(tf.log(tf.maximum(cellDice, 1e-20)))));
  let rows = tf.zerosLike(cellDice);
  const values = columns.map(({ offset, cells, numbers }, index) => {
    const logits = tf.add(tf.squeeze(network(tf.expandDims(rows, 1)), [1]), gumbel);
    const cell = tf.argMax(tf.slice(logits, [0, offset], [-1, cells.length]), 1);
    rows = tf.add(
      rows,
      tf.cast(
        tf.equal(tf.expandDims(cell, 1), tf.range(-offset, rows.shape[1]! - offset, 1, 'int32')),
        'float32',
      ),
    );
    const of = (part: keyof Cell): Tensor =>
      tf.gather(tf.tensor1d(cells.map((each) => each[part])), cell);
    const within = tf.mul(of('width'), tf.reshape(tf.slice(valueDice, [0, index], [-1, 1]), [-1]));
    if (numbers?.areWhole !== false) return tf.add(of('start'), tf.floor(within));
    // Decimals for some tens of values in a bin.
    let scale = 1;
    while (scale * cells[0]!.width < 10 && scale < 1e30) scale *= 10;
    return tf.div(tf.round(tf.mul(tf.add(of('start'), within), scale)), scale);
  });
  return tf.stack(values, 1);
}
