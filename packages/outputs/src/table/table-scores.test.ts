import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { comparedColumn } from './compared-column.ts';
import { type Table, tableScores } from './table-scores.ts';
import { tableSections } from './table-sections.ts';

const column = (valueOf: (row: number) => number): Float32Array =>
  Float32Array.from({ length: 400 }, (_, row) => valueOf(row));
/** Sizes above 200 are dogs. */
const training = [column((row) => row), column((row) => Number(row > 200))];
const columns = [
  comparedColumn({ name: 'size' }, training[0]!),
  comparedColumn({ name: '<kind>', names: ['cat', 'dog'] }, training[1]!),
];
const compared = (synthetic: Table) =>
  tableScores({ columns, training, test: undefined, synthetic, target: 1 });
const scoresOf = (synthetic: Table): Record<string, number> =>
  Object.fromEntries(
    compared(synthetic).scores.map(({ name, value }) => [name, Math.round(value)]),
  );

describe('table scores', () => {
  test('a copy of the real table scores zero error and 100% copies', () => {
    assert.deepEqual(scoresOf(training), {
      'Error of single columns': 0,
      'Error of pairs': 0,
      'Error of pairs, if independent': 50,
      'Accuracy, trained on synthetic rows': 100,
      'Accuracy, trained on real rows': 100,
      'Accuracy of the commonest class': 51,
      'Nearest real row, from synthetic rows': 0,
      'Nearest real row, from real rows': 0,
      'Copies among synthetic rows': 100,
      'Copies among real rows': 0,
    });
  });

  test('detects correct columns with wrong correlations', () => {
    const scores = scoresOf([training[0]!, column((row) => Number(row <= 200))]);
    assert.deepEqual(
      [
        'Error of single columns',
        'Error of pairs',
        'Accuracy, trained on synthetic rows',
        'Copies among synthetic rows',
      ].map((name) => scores[name]),
      [0, 100, 0, 0],
    );
    // The nearest real row of the same kind is a quarter of the ranks away, in one of two columns.
    assert.equal(scores['Nearest real row, from synthetic rows'], 13);
  });

  test('counts empty cells as column errors, and escapes names in HTML', () => {
    const found = compared([column((row) => (row % 4 === 0 ? NaN : row)), training[1]!]);
    assert.ok(Math.abs(found.columns[0]!.error - 0.25) < 1e-9);
    assert.match(tableSections(found).join(), /\(empty\).*&lt;kind&gt;/s);
  });
});
