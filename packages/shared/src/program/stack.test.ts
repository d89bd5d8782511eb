import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { buildSync } from 'esbuild';
import { stackOf } from './stack.ts';

describe('stack traces', () => {
  test('maps bundle frames to source lines', (t) => {
    const directory = mkdtempSync(join(tmpdir(), 'lockstep-stack-'));
    t.after(() => rmSync(directory, { recursive: true }));
    const contents = `import { stackOf } from './stack.ts';

interface Gone {}
const fail = (): Gone => {
  throw new Error('oh');
};
try {
  fail();
} catch (error) {
  console.log(stackOf(error));
}
`;
    const outfile = join(directory, 'bundle.mjs');
    const stdin = {
      contents,
      loader: 'ts',
      resolveDir: import.meta.dirname,
      sourcefile: 'example.ts',
    } as const;
    buildSync({ stdin, bundle: true, platform: 'node', format: 'esm', outfile, sourcemap: true });
    // A process of its own: the loader of the tests has maps itself.
    const stack = execFileSync(process.execPath, [outfile], { encoding: 'utf8' });
    assert.match(stack, /^Error: oh\n.*file:.*\/example\.ts:5:\d+.*\n.*\/example\.ts:8:\d+/);
  });

  test('keeps frames without a source map unchanged', () => {
    const error = new Error('oh');
    error.stack = 'Error: oh\n    at file:///nowhere/a.js:1:2';
    assert.equal(stackOf(error), error.stack);
    assert.equal(stackOf('text'), 'text');
  });
});
