import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { secureRandom } from '@lockstep/shared';
import type { Field } from '../../common/dataset.ts';
import { noisyDistributions, type Table } from './distributions.ts';
import { exactHistogram } from './exact-histogram.ts';
import { type Histogram, momentsOf, totalOf } from './histogram.ts';
import { findNoiseDamage, describeNoiseDamage } from './noise-damage.ts';
import { Budget } from './noisy-counts.ts';
import { noisyHistogram } from './noisy-histogram.ts';

const keyOf = (byte: number): Uint8Array => new Uint8Array(32).fill(byte);
const privacyOf = (statisticsNoise: number, byte = 1) => ({
  key: keyOf(byte),
  epsilon: 3,
  delta: 1e-5,
  statisticsNoise,
});
const cents = (value: number): number => Math.round(100 * value) / 100;

/** Kinds of columns, from a standard normal and the number of the row. */
const kinds: Readonly<Record<string, (normal: number, row: number) => number>> = {
  ages: (normal) => Math.round(53 + 14 * normal),
  years: (_, row) => 1970 + (row % 13),
  'days since 1970': (_, row) => 18_600 + ((row * 7) % 730),
  latitudes: (normal) => cents(52.5 + 0.2 * normal),
  'a long tail': (normal) => cents(Math.exp(3 + 2 * normal)),
  debts: (normal) => -Math.round(Math.exp(6 + normal)),
  'both signs': (normal) => cents(10 * normal),
  'tiny numbers': (normal) => Number((1e-9 * Math.exp(normal)).toPrecision(3)),
  'mostly 0': (normal, row) => (row % 10 < 7 ? 0 : Math.round(5000 * Math.exp(normal))),
  '-1 for unknown': (normal, row) => (row % 3 === 0 ? -1 : Math.round(200 + 50 * normal)),
  'missing cells': (normal, row) => (row % 4 === 0 ? NaN : cents(26 + 4 * normal)),
  'terms in days': (_, row) => [7, 30, 90, 365][row % 4]!,
  'a rare event': (_, row) => Number(row % 8 === 0),
};

const columnOf = (kind: string, rows: number): Float32Array =>
  Float32Array.from(secureRandom(keyOf(0)).normals(rows), kinds[kind]);

/**
 * The largest difference between the share of rows up to a value in the column, and in the
 * histogram.
 */
function gapOf(column: Float32Array, { bins, decimals }: Histogram): number {
  const sorted = column.filter(Number.isFinite).sort();
  const step = 10 ** -decimals;
  const shareUpTo = (value: number): number =>
    bins.reduce(
      (sum, { low, high, count }) =>
        sum +
        (value < Math.fround(low)
          ? 0
          : count * Math.min(1, (value - low + step) / (high - low + step))),
      0,
    );
  const gaps = sorted.map((value, rank) =>
    sorted[rank + 1] === value
      ? 0
      : Math.abs((rank + 1) / sorted.length - shareUpTo(value) / totalOf(bins)),
  );
  return Math.max(...gaps);
}

function tableOf(rows: number, columns: Readonly<Record<string, (row: number) => number>>): Table {
  return {
    count: rows,
    read: (name, ids, out) =>
      new (name === 'illness' ? Int32Array : Float32Array)(out.buffer as ArrayBuffer).set(
        Array.from(ids, columns[name]!),
      ),
  };
}
const illness: Field = {
  name: 'illness',
  shape: [],
  dtype: 'int32',
  names: ['cold', 'dragon pox', 'flu'],
};
const year: Field = { name: 'year', shape: [], dtype: 'float32' };
const wanted = { fields: [illness, year], bins: 32, isDayEnough: true };
/** Row 0 is one of a kind in each column. */
const patients = (rows: number): Table =>
  tableOf(rows, {
    illness: (row) => (row === 0 ? 1 : 2 * Number(row % 10 === 0)),
    year: (row) => (row === 0 ? 99_999 : 1970 + (row % 13)),
  });

describe('column histograms', () => {
  for (const kind of Object.keys(kinds))
    test(`fit a column of ${kind}, both exactly and with privacy noise`, () => {
      const many = columnOf(kind, 4000);
      const few = columnOf(kind, 600);
      const exact = exactHistogram(many, 32)!;
      // The noise of one of six columns at epsilon 3.
      const noisy = (column: Float32Array): Histogram =>
        noisyHistogram(column, column.length, 32, Budget.of(privacyOf(4.5), 12))!;
      for (const [column, histogram, bound] of [
        [many, exact, 0.015],
        [many, noisy(many), 0.03],
        [few, noisy(few), 0.1],
      ] as const) {
        // prettier-ignore
        assert.ok(gapOf(column, histogram) < bound, `${gapOf(column, histogram)} with ${column.length} rows`);
        assert.ok(
          histogram.bins.every(
            ({ low, high }, index) =>
              low <= high && low > (histogram.bins[index - 1]?.high ?? -Infinity),
          ),
        );
        assert.ok(Math.abs(histogram.missing - column.filter(Number.isNaN).length) < 25);
      }
      const finite = many.filter(Number.isFinite);
      const mean = finite.reduce((sum, value) => sum + value, 0) / finite.length;
      assert.ok(Math.abs(momentsOf(exact).mean - mean) < 0.02 * momentsOf(exact).deviation);
    });

  test('keep discrete values exact, and preserve decimals and gaps', () => {
    const terms = columnOf('terms in days', 600);
    for (const { bins } of [
      exactHistogram(terms, 32)!,
      noisyHistogram(terms, 600, 32, Budget.of(privacyOf(4.5), 12))!,
    ])
      assert.deepEqual(
        bins.map(({ low, high }) => [low, high]),
        [7, 30, 90, 365].map((value) => [value, value]),
      );
    const codes = Float32Array.from({ length: 1000 }, (_, row) => 1067 + 811 * (row % 100));
    assert.equal(exactHistogram(codes, 32)!.bins.length, 100);
    assert.equal(exactHistogram(columnOf('a long tail', 600), 32)!.decimals, 2);
    assert.equal(
      exactHistogram(
        Float32Array.from({ length: 600 }, (_, row) => 500 * row),
        32,
      )!.decimals,
      -2,
    );
    const rareCode = columnOf('ages', 4000).fill(-999, 0, 3);
    assert.deepEqual(exactHistogram(rareCode, 32)!.bins[0], { low: -999, high: -999, count: 3 });
  });

  test("invent no values under noise, and find a scale's rare levels", () => {
    const valuesIn = (cell: (row: number) => number, byte: number): number[] => {
      const column = Float32Array.from({ length: 1000 }, (_, row) => cell(row));
      return noisyHistogram(column, 1000, 32, Budget.of(privacyOf(3.75, byte), 20))!.bins.flatMap(
        ({ low, high }) => [...new Set([low, high])],
      );
    };
    const made = Array.from({ length: 100 }, (_, byte) =>
      valuesIn((row) => [7, 30, 90][row % 3]!, byte),
    );
    assert.deepEqual(new Set(made.flat()), new Set([7, 30, 90]));
    const rare: readonly [(row: number) => number, number[]][] = [
      [(row) => Number(row < 27), [0, 1]],
      [(row) => (row < 27 ? 1 : 2 + (row % 4)), [1, 2, 3, 4, 5]],
      [(row) => (row < 27 ? 3 : [1, 2, 4][row % 3]!), [1, 2, 3, 4]],
      [(row) => (row < 48 ? 5.5 : row % 3), [0, 1, 2, 5.5]],
    ];
    for (const [cell, values] of rare) assert.deepEqual(valuesIn(cell, 1), values);
  });

  test('hide a single row, with the noise that the privacy accountant assumes', () => {
    const errors = Array.from({ length: 40 }, (_, byte) => {
      const [ofIllness, ofYear] = noisyDistributions(
        patients(2000),
        2000,
        wanted,
        privacyOf(4.5, byte),
      ).distributions.values();
      assert.ok('categories' in ofIllness! && 'elements' in ofYear!);
      assert.deepEqual(
        ofIllness.categories.map(({ name }) => name),
        ['cold', 'flu'],
      );
      assert.ok(
        ofYear.elements[0]!.bins.every(
          ({ low, high }) => high < 99_999 - 1000 || low > 99_999 + 1000 || high - low > 1000,
        ),
      );
      return [ofIllness.categories[0]!.count - 1800, ofIllness.categories[1]!.count - 199];
    }).flat();
    const deviation = Math.sqrt(
      errors.reduce((sum, error) => sum + error * error, 0) / errors.length,
    );
    assert.ok(Math.abs(deviation / (4.5 / Math.sqrt(0.85 / 2)) - 1) < 0.2, `${deviation}`);
  });

  test('together spend the privacy budget exactly once', () => {
    const budget = Budget.of(privacyOf(2), 1);
    const first = budget.spend(0.3);
    const [one, other] = budget.divide(1, [1, 3]) as [Budget, Budget];
    const all = [first, one.spend(0.5), one.spend(1), other.spend(1)];
    assert.ok(
      Math.abs(all.reduce((sum, { deviation }) => sum + deviation ** -2, 0) - 1 / 4) < 1e-12,
    );
    for (const spent of [budget, one, other]) assert.throws(() => spent.spend(0.1));
  });

  test('name a column ruined by noise, and a row count that would suffice', () => {
    const sentenceAt = (rows: number): string | undefined => {
      const damage = findNoiseDamage(
        patients(rows),
        illness,
        noisyDistributions(patients(rows), rows, wanted, privacyOf(4.5)),
      );
      return damage && describeNoiseDamage(damage, rows, 3);
    };
    const [, rows] =
      /'illness' has lost the categories of 10 % of its rows\. About (\d+) rows would do/.exec(
        sentenceAt(200)!,
      )!;
    assert.equal(sentenceAt(Number(rows)), undefined);
  });
});
