/** Exports that were joined into one file, with the header of each. */
import assert from 'node:assert/strict';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { inferRecordFormat, sniffTable } from '../rows/infer-format.ts';
import { recordsOf } from '../rows/records.ts';
import { blocksOf, forEachRow } from '../rows/table.ts';
import { refused } from '../testing.ts';

const directory = await mkdtemp(join(tmpdir(), 'lockstep-joined-'));
after(() => rm(directory, { recursive: true }));
let count = 0;

async function written(text: string): Promise<string> {
  const path = join(directory, `${(count += 1)}.csv`);
  await writeFile(path, text);
  return path;
}

/** The rows of a table, as lines. */
async function rowsOf(text: string): Promise<string> {
  const table = await sniffTable([await written(text)], undefined);
  const lines: string[] = [];
  await forEachRow(table, ({ cells }) => lines.push(`${cells.join()}\n`));
  let inBlocks = 0;
  for await (const block of blocksOf(table)) inBlocks += block.lines.length;
  assert.equal(inBlocks, lines.length);
  return lines.join('');
}

const words = 'red,round,big,yes\nblue,flat,small,no\n';
const numbers = '1.5,2,3,4\n5.5,6,7,8\n';

describe('joined tables', () => {
  test('a repeated header is no row', async () => {
    for (const [header, rows, second = header] of [
      ['a,b,c,d\n', words],
      ['\ufeff"a","b","c","d"\r\n', words],
      ['a,b,c,d\n', words, 'A,B,C,D\n'],
      [',b,c,d\n', numbers],
      ['0,1,2,3\n', numbers.repeat(6)],
      ['Report\na,b,c,d\ncm,kg,m,s\n', numbers],
    ] as const)
      assert.equal(await rowsOf(header + rows + second + rows), rows + rows);
  });

  test('a header with another order or other names is refused', async () => {
    for (const second of ['b,a,c,d', 'a,b,d,c', 'e,b,c,d'])
      await assert.rejects(
        rowsOf(`a,b,c,d\n${words}${second}\n${words}`),
        refused(/line 4 is a second header, which has '.' where the first has '.'/),
      );
  });

  test('rows whose values are names of columns stay', async () => {
    const ticked = `${'ann,milk,,\n'.repeat(100)}bob,milk,eggs,tea\n`;
    assert.equal(await rowsOf(`who,milk,eggs,tea\n${ticked}`), ticked);
  });

  test('records of texts and labels follow the same rule', async () => {
    const path = await written('prompt,answer\nHi,Hello\n'.repeat(2));
    const values: unknown[] = [];
    for await (const { value } of recordsOf(path, await inferRecordFormat(path, undefined)))
      values.push(value);
    assert.equal(values.length, 2);
  });
});
