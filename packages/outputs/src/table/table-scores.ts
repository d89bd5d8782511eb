/** Compares a synthetic table with the real one. Pure. */
import type { Score } from '../common/report.ts';
import type { ComparedColumn, Values } from './compared-column.ts';
import { accuracyOf, type CellRows, trainSoftmax } from './softmax-regression.ts';

/** The values of each column. */
export type Table = readonly Values[];

export interface ComparedTables {
  readonly columns: readonly ComparedColumn[];
  readonly training: Table;
  /** Absent if the run has no test split. */
  readonly test: Table | undefined;
  readonly synthetic: Table;
  /** The index of the column that a classifier predicts. */
  readonly target: number;
}

export interface Distribution {
  readonly name: string;
  readonly error: number;
  readonly cells: readonly {
    readonly label: string;
    readonly real: number;
    readonly synthetic: number;
  }[];
}

export interface Pair {
  readonly names: readonly [string, string];
  readonly error: number;
  /** The error that the pair would have if its real columns were shuffled apart. */
  readonly errorIfIndependent: number;
}

export interface TableScores {
  readonly scores: readonly Score[];
  readonly columns: readonly Distribution[];
  readonly pairs: readonly Pair[];
}

const mean = (values: readonly number[]): number =>
  values.reduce((sum, each) => sum + each, 0) / values.length;
/** The total variation distance. */
const distance = (left: Float64Array, right: Float64Array): number =>
  left.reduce((sum, each, cell) => sum + Math.abs(each - right[cell]!), 0) / 2;

function sharesOf(cells: Int32Array, length: number): Float64Array {
  const counts = new Float64Array(length);
  for (const cell of cells) counts[cell]! += 1;
  return counts.map((count) => count / cells.length);
}

const cellsOf = (columns: readonly ComparedColumn[], table: Table): Int32Array[] =>
  columns.map((column, index) => column.cellsOf(table[index]!));
const rowsWhere = (table: Table, keeps: (row: number) => boolean): Table =>
  table.map((values) => values.filter((_, row) => keeps(row)));

/** Takes at most `most` rows, spread evenly over the table. */
function thinned(table: Table, most: number): Table {
  const every = Math.ceil(table[0]!.length / most);
  return rowsWhere(table, (row) => row % every === 0);
}

export function tableScores(compared: ComparedTables): TableScores {
  const { columns, training, synthetic } = compared;
  const sides = [cellsOf(columns, training), cellsOf(columns, synthetic)];
  const shares = columns.map(
    ({ labels }, index) =>
      sides.map((side) => sharesOf(side[index]!, labels.length)) as [Float64Array, Float64Array],
  );
  const distributions = columns.map(({ name, labels }, index): Distribution => {
    const [real, made] = shares[index]!;
    const cells = labels.map((label, cell) => ({
      label,
      real: real[cell]!,
      synthetic: made[cell]!,
    }));
    return {
      name,
      error: distance(real, made),
      cells: cells.filter((cell) => cell.real + cell.synthetic > 0),
    };
  });
  const pairs = columns.flatMap((one, second) =>
    columns.slice(0, second).map((other, first): Pair => {
      const width = one.labels.length;
      const size = one.labels.length * other.labels.length;
      const [real, made] = sides.map((side) =>
        sharesOf(
          side[first]!.map((cell, row) => cell * width + side[second]![row]!),
          size,
        ),
      );
      const apart = real!.map(
        (_, cell) =>
          shares[first]![0][Math.floor(cell / width)]! * shares[second]![0][cell % width]!,
      );
      return {
        names: [other.name, one.name],
        error: distance(real!, made!),
        errorIfIndependent: distance(real!, apart),
      };
    }),
  );
  const scores = [
    ...errorScores(distributions, pairs),
    ...(columns.length > 1 ? modelScores(compared) : []),
    ...distanceScores(compared),
  ];
  return { scores, columns: distributions, pairs };
}

function errorScores(distributions: readonly Distribution[], pairs: readonly Pair[]): Score[] {
  const score = (name: string, errors: readonly number[], method: string): Score[] =>
    errors.length === 0
      ? []
      : [
          {
            name,
            value: 100 * mean(errors),
            unit: '%',
            method,
            source: 'McKenna et al. 2021, arXiv:2108.04978',
          },
        ];
  return [
    ...score(
      'Error of single columns',
      distributions.map(({ error }) => error),
      'The share of rows that would have to change for a column to be distributed as the real one (total variation distance), averaged over the columns. Lower is better; chance alone gives a few percent.',
    ),
    ...score(
      'Error of pairs',
      pairs.map(({ error }) => error),
      'The same for each pair of columns.',
    ),
    ...score(
      'Error of pairs, if independent',
      pairs.map(({ errorIfIndependent }) => errorIfIndependent),
      'The baseline: what exact columns would get, if none depended on another.',
    ),
  ];
}

/** The most rows that a classifier learns from. */
const mostLearned = 10_000;

function modelScores({ columns, training, test, synthetic, target }: ComparedTables): Score[] {
  const [learned, asked] =
    test === undefined
      ? [rowsWhere(training, (row) => row % 5 > 0), rowsWhere(training, (row) => row % 5 === 0)]
      : [training, test];
  const rowsOf = (table: Table): CellRows => {
    const cells = cellsOf(columns, thinned(table, mostLearned));
    return { inputs: cells.toSpliced(target, 1), classes: cells[target]! };
  };
  const sizes = columns.map(({ labels }) => labels.length);
  const accuracyAfter = (rows: CellRows): number =>
    100 * accuracyOf(trainSoftmax(rows, sizes.toSpliced(target, 1), sizes[target]!), rowsOf(asked));
  const real = rowsOf(learned);
  const shares = sharesOf(real.classes, sizes[target]!);
  const commonest =
    100 * sharesOf(rowsOf(asked).classes, sizes[target]!)[shares.indexOf(Math.max(...shares))]!;
  const where =
    test === undefined
      ? 'a fifth of the training rows. The generator has seen these, which flatters it: --hold-out 0.2 sets some aside'
      : 'the test split';
  const shared = {
    label: columns[target]!.name,
    unit: '%',
    source: 'Esteban et al. 2017, arXiv:1706.02633',
  };
  const method = `Logistic regression learns the cell of this column (--target) from those of the others, and is tested on ${where}. Higher is better.`;
  return [
    {
      ...shared,
      name: 'Accuracy, trained on synthetic rows',
      value: accuracyAfter(rowsOf(synthetic)),
      method,
    },
    {
      ...shared,
      name: 'Accuracy, trained on real rows',
      value: accuracyAfter(real),
      method: 'The same model, trained on the other real rows.',
    },
    {
      ...shared,
      name: 'Accuracy of the commonest class',
      value: commonest,
      method: 'The baseline: always the same answer.',
    },
  ];
}

/**
 * The limits of a search for nearest rows: about how many differences of two values it computes,
 * and for how many rows it searches.
 */
const mostDifferences = 2e8;
const mostAsked = 1000;

function distanceScores({ columns, training, test, synthetic }: ComparedTables): Score[] {
  const placesOf = (table: Table): Float64Array[] =>
    columns.map((column, index) => column.placesOf(table[index]!));
  const known = placesOf(training);
  const count = Math.max(
    50,
    Math.min(mostAsked, mostDifferences / (columns.length * training[0]!.length)),
  );
  const medianOf = (table: Table, skipsItself: boolean): number => {
    const asked = placesOf(thinned(table, count));
    return (
      100 *
      asked[0]!.map((_, row) => nearest(known, asked, row, skipsItself)).sort()[
        asked[0]!.length >> 1
      ]!
    );
  };
  const keysOf = (table: Table): string[] =>
    Array.from(table[0]!, (_, row) => table.map((values) => values[row]).join());
  const counts = new Map<string, number>();
  for (const key of keysOf(training)) counts.set(key, (counts.get(key) ?? 0) + 1);
  const copiesIn = (table: Table, own: number): number =>
    100 * mean(keysOf(table).map((key) => Number((counts.get(key) ?? 0) > own)));
  const real = test === undefined ? 'of training rows to the others' : 'of the test split';
  const shared = { unit: '%', source: 'Park et al. 2018, arXiv:1806.03384' };
  const method =
    'The median distance to the nearest training row: the mean difference of the columns, in ranks for numbers (Gower).';
  return [
    {
      ...shared,
      name: 'Nearest real row, from synthetic rows',
      value: medianOf(synthetic, false),
      method,
    },
    {
      ...shared,
      name: 'Nearest real row, from real rows',
      value: medianOf(test ?? training, test === undefined),
      method: `The same distance ${real}. If synthetic rows lie much nearer, the model has memorized. If not, that is no proof of privacy.`,
    },
    {
      ...shared,
      name: 'Copies among synthetic rows',
      value: copiesIn(synthetic, 0),
      method: 'The share that equal a training row.',
    },
    {
      ...shared,
      name: 'Copies among real rows',
      value: copiesIn(test ?? training, Number(test === undefined)),
      method: 'The baseline.',
    },
  ];
}

function nearest(
  known: readonly Float64Array[],
  asked: readonly Float64Array[],
  row: number,
  skipsItself: boolean,
): number {
  const sums = new Float64Array(known[0]!.length);
  for (const [column, indices] of known.entries()) {
    const own = asked[column]![row]!;
    for (let other = 0; other < sums.length; other += 1)
      sums[other]! += Math.min(1, Math.abs(indices[other]! - own));
  }
  if (skipsItself) sums[sums.indexOf(0)] = known.length;
  return sums.reduce((least, sum) => Math.min(least, sum)) / known.length;
}
