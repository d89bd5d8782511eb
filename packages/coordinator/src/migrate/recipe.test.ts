import assert from 'node:assert/strict';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { readRecipeFiles } from '@lockstep/models/core';
import { sha256, version } from '@lockstep/shared';
import { isSameRecipeAs } from './recipe.ts';

describe('isSameRecipeAs', () => {
  test('compares the hash of a built-in recipe only within a release', () => {
    const isSame = (recipeHash: string, lockstepVersion: string) =>
      isSameRecipeAs({ recipeHash, lockstepVersion }, { hash: 'new' }, undefined);
    assert.deepEqual(
      [isSame('new', version), isSame('old', version), isSame('old', '0.9.0')],
      [true, false, true],
    );
  });

  test('knows a file by the hash of its bytes with either line end, and by no other', async (t) => {
    const folder = await mkdtemp(join(tmpdir(), 'lockstep-'));
    t.after(() => rm(folder, { recursive: true }));
    const isSame = async (content: string | Buffer, hashed: string | Buffer) => {
      await writeFile(join(folder, 'recipe.mjs'), content);
      const code = await readRecipeFiles(join(folder, 'recipe.mjs'));
      return isSameRecipeAs({ recipeHash: sha256(hashed), lockstepVersion: '0.6.2' }, code, code);
    };
    const [lf, crlf] = ['export default {};\n', 'export default {};\r\n'];
    const utf16 = Buffer.from(`\ufeff${crlf}`, 'utf16le');
    assert.ok(await isSame(lf, crlf));
    assert.ok(await isSame(crlf, lf));
    assert.ok(await isSame(utf16, utf16));
    assert.ok(!(await isSame(lf, 'export default 1;\n')));

    await writeFile(join(folder, 'part.mjs'), lf);
    const importing = "export { default } from './part.mjs';\n";
    assert.ok(await isSame(importing, importing));
  });
});
