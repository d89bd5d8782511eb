/** docs/reference/exit-codes.md is the error table, and the codes of the table do not collide. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { describe, test } from 'node:test';
import { errorTable, isErrorCode, LockstepError } from './errors.ts';

const document = readFileSync(
  new URL('../../../../docs/reference/exit-codes.md', import.meta.url),
  'utf8',
);

describe('exit codes', () => {
  test('docs/reference/exit-codes.md matches the table of exit codes', () => {
    const rows = document.split('\n').filter((line) => /^\| \d+ \| `/.test(line));
    assert.deepEqual(
      rows,
      Object.entries(errorTable).map(
        ([name, { exitCode, meaning }]) => `| ${exitCode} | \`${name}\` | ${meaning} |`,
      ),
    );
  });

  test('are distinct and avoid success, the code for bugs and 126 and above', () => {
    const codes = Object.values(errorTable).map(({ exitCode }) => exitCode);
    assert.equal(new Set(codes).size, codes.length);
    for (const code of codes) assert.ok(code > 1 && code < 126, String(code));
  });

  test('an error carries its exit code, and unknown codes are rejected', () => {
    assert.equal(new LockstepError('diverged', 'The loss is NaN.').exitCode, 19);
    assert.ok(isErrorCode('usage'));
    for (const name of ['toString', '__proto__', 'Usage', ''])
      assert.equal(isErrorCode(name), false, name);
  });
});
