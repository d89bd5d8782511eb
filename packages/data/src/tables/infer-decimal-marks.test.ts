import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { decimalMarksOf } from './infer-decimal-marks.ts';

test('columns get the same decimal marks if conflicts are ignored', async () => {
  const cell = fc.constantFrom('', '7', '1.5', '1,5', '1.234', '1.234.567', '1,5 kg', '1.5 kg');
  const rows = fc.array(fc.tuple(cell, cell, cell), { maxLength: 4 });
  const separators = fc.constantFrom(',', ';');
  const marks = fc.constantFrom('.', ',');
  await fc.assert(
    fc.asyncProperty(rows, separators, separators, marks, async (all, own, separator, mark) => {
      const table = {
        path: 'new.csv',
        names: ['a', 'b', 'c'],
        separator: own,
        maximumRows: all.length,
        // Each row is a block.
        portions: () => all.map((cells, line) => [{ line, cells }]),
        locationOf: String,
      };
      async function find(ignoresConflicts: boolean): Promise<string[]> {
        const fallback = { mark, isForced: false, separator, ignoresConflicts };
        return (await decimalMarksOf(table, fallback)).map(({ decimal }) => decimal);
      }
      assert.deepEqual(await find(true), await find(false));
    }),
    { numRuns: 500, seed: 1 },
  );
});
