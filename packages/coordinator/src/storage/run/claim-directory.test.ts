import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { bundledProgram } from '../../../../../test/support/bundled-program.ts';
import { scratchDirectory } from '../../../../shared/src/disk/testing.ts';

/** In a process of its own, as coordinators are: the path that it claims in `place/runs`. */
async function claim(
  scratch: string,
  recipe: string,
): Promise<{ path: string; firstMade: string }> {
  const program = `import { claimRunDirectory } from ${JSON.stringify(new URL('run-directory.ts', import.meta.url).href)};
    console.log(JSON.stringify(await claimRunDirectory(process.argv[1], new Date(Date.UTC(2026, 0, 2, 3, 4, 5)))));`;
  const child = spawn(process.execPath, [...(await bundledProgram(program)), recipe], {
    cwd: scratch,
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  let output = '';
  child.stdout.setEncoding('utf8').on('data', (text: string) => (output += text));
  assert.equal(await new Promise((resolve) => child.once('close', resolve)), 0);
  return JSON.parse(output) as { path: string; firstMade: string };
}

describe('claiming a run directory', () => {
  test('gives processes that start in the same second different directories', async (t) => {
    const scratch = scratchDirectory(t);
    const claims = await Promise.all(
      Array.from({ length: 3 }, () => claim(scratch, './my recipe.mjs')),
    );
    const names = ['', '-2', '-3'].map((suffix) => `my-recipe-20260102-030405${suffix}`);
    assert.deepEqual(
      claims.map(({ path }) => path).toSorted(),
      names.map((name) => join(scratch, 'runs', name)),
    );
    assert.deepEqual(readdirSync(join(scratch, 'runs')).toSorted(), names);
    assert.ok(claims.some(({ firstMade }) => firstMade === join(scratch, 'runs')));
    for (const { path, firstMade } of claims)
      assert.ok(firstMade === path || firstMade === join(scratch, 'runs'), firstMade);
  });

  test('never reuses an existing file or empty directory', async (t) => {
    const scratch = scratchDirectory(t);
    mkdirSync(join(scratch, 'runs', 'gan-20260102-030405'), { recursive: true });
    writeFileSync(join(scratch, 'runs', 'gan-20260102-030405-2'), '');
    const { path, firstMade } = await claim(scratch, 'gan');
    assert.equal(path, join(scratch, 'runs', 'gan-20260102-030405-3'));
    assert.equal(firstMade, path);
    assert.ok(existsSync(path));
  });
});
