/** Rows of tables that are read piece by piece. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import fc from 'fast-check';
import { createRowReader, rowsInStart } from './table-rows.ts';

describe('table rows', () => {
  test('reads the quotation marks of a long cell like those of a short one', () => {
    for (const part of ['"', 'a "b"\n', '\ufeff""é€😀', '"\ud83d'])
      for (const cell of [part, part.repeat(5000)]) {
        const text = `1,"${cell.replaceAll('"', '""')}"\n`;
        const [block] = createRowReader('a.csv', { separator: ',', firstLine: 1 }).read(text);
        assert.deepEqual(block!.cellsOf(1), [cell]);
      }
  });

  test('gives the same cells by columns as by rows', () => {
    const cell = fc.constantFrom('', '1.5', ' a ', '"b,""c"" d"', ' "d\ne" f', 'é\u00a0');
    fc.assert(
      fc.property(fc.array(fc.tuple(cell, cell, cell)), (rows) => {
        const text = rows.map((cells) => `${cells.join()}\n`).join('');
        for (const block of createRowReader('a.csv', { firstLine: 1 }).read(text))
          for (const column of [0, 1, 2])
            assert.deepEqual(
              block.cellsOf(column),
              Array.from(block, ({ cells }) => cells[column]),
            );
      }),
    );
  });

  test('finds every whole row in the start of a text, also after a long one', () => {
    for (const length of [1, 10, 1000, 100_001]) {
      const rows = [['a'], ['b\n'.repeat(length)], ['c']];
      const start = `${rows.map(([cell]) => `"${cell}"\n`).join('')}d`;
      const found = Array.from(rowsInStart('a.csv', start, { firstLine: 1 }), ({ cells }) => cells);
      assert.deepEqual(found, rows);
    }
  });

  test('gives a row as its file has it', () => {
    const [block] = createRowReader('a.csv', { firstLine: 1 }).read('1, 2\n\n"a\nb",,\n');
    assert.deepEqual([block!.textAt(0), block!.textAt(1)], ['1, 2', '"a\nb",,']);
  });

  test('parses whole rows regardless of chunk boundaries', () => {
    const text = 'id,text\n1,"One, ""two""\nthree" and four\n2,"five\n"\n3,six\n';
    const rows = [
      ['1', 'One, "two"\nthreeand four'],
      ['2', 'five\n'],
      ['3', 'six'],
    ];
    fc.assert(
      fc.property(fc.array(fc.nat({ max: text.length }), { maxLength: 4 }), (cuts) => {
        const places = [0, ...cuts.toSorted((left, right) => left - right), text.length];
        const reader = createRowReader('a.csv', { separator: ',', firstLine: 2 });
        const found = places
          .slice(1)
          .flatMap((end, index) => [...reader.read(text.slice(places[index], end))]);
        found.push(...reader.end());
        assert.deepEqual(
          found.flatMap((block) => Array.from(block, ({ cells }) => cells)),
          rows,
        );
      }),
    );
  });
});
