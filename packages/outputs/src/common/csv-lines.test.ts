import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import fc from 'fast-check';
import { createPlainCheck, csvLine } from './csv-lines.ts';

describe('CSV output', () => {
  test('escapes text that a spreadsheet would run as a formula, but not numbers', () => {
    for (const cell of ['=1+1', '+A1', '-2+3', '@SUM(A1)', '＝1'])
      assert.equal(csvLine([cell], ','), `'${cell}\n`);
    assert.equal(csvLine(['-1.5', '+2e3', '-5%', '-', 'a=b', ''], ','), '-1.5,+2e3,-5%,-,a=b,\n');
    assert.equal(
      csvLine(['a;=1', ' =1', 'say "no"\n', 'a|b'], '|'),
      `"a;=1"|' =1|"say ""no""\n"|"a|b"\n`,
    );
  });

  test('a plain line is what csvLine writes', () => {
    const cell = fc.string({ unit: fc.constantFrom(...'1a.-=,;|\t\n" '.split('')), maxLength: 3 });
    const separators = fc.constantFrom(',', ';', '|', '\t', '.', ']');
    fc.assert(
      fc.property(
        fc.array(cell, { minLength: 1, maxLength: 3 }),
        separators,
        (cells, separator) => {
          const line = cells.join(separator);
          if (createPlainCheck(cells.length, separator)(line))
            assert.equal(csvLine(cells, separator), `${line}\n`);
        },
      ),
      { numRuns: 2000, seed: 1 },
    );
  });
});
