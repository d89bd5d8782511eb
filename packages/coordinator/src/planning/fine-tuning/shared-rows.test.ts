import assert from 'node:assert/strict';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { sharesRows } from './shared-rows.ts';

const rows = (from: number, count: number, kinds = Infinity): string[] =>
  Array.from({ length: count }, (_, index) => `${(from + index) % kinds},yes`);

describe('sharesRows', () => {
  for (const [what, earlier, later, expected] of [
    ['a sorted copy', rows(0, 100), rows(0, 100).toReversed(), true],
    ['a copy that has grown', rows(0, 100), rows(0, 500), true],
    ['a part', rows(0, 500), rows(200, 20), true],
    ['other rows', rows(0, 100), rows(100, 100), false],
    ['one equal row', rows(0, 100), rows(99, 100), false],
    ['rows of few kinds', rows(0, 100, 12), rows(100, 100, 12), false],
    ['an empty table', [], rows(0, 100), false],
  ] as const)
    test(`is ${expected} for ${what}`, async (t) => {
      const folder = await mkdtemp(join(tmpdir(), 'rows-'));
      t.after(() => rm(folder, { recursive: true }));
      const [one, other] = [join(folder, 'one.csv'), join(folder, 'other.csv')];
      await writeFile(one, ['a,b', ...earlier].join('\n'));
      await writeFile(other, ['a,b', ...later, ''].join('\r\n'));
      assert.equal(await sharesRows(one, other), expected);
      assert.equal(await sharesRows(join(folder, 'gone.csv'), other), false);
    });
});
