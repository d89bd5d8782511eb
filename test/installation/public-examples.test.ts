/**
 * Each public function has a comment with an example, as editors show it: in the built
 * declarations. Every example is a module that compiles.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import * as lockstep from '@lockstep/coordinator';

const root = fileURLToPath(new URL('../..', import.meta.url));

/** The declarations of the packages whose functions `lockstep` exports. */
function declarations(): string {
  const files = ['coordinator', 'outputs', 'tensorflow', 'models', 'data', 'shared'].flatMap(
    (name) => {
      const folder = join(root, 'packages', name, 'dist');
      return readdirSync(folder, { recursive: true, encoding: 'utf8' }).flatMap((file) =>
        file.endsWith('.d.ts') && !file.includes('testing') ? join(folder, file) : [],
      );
    },
  );
  return files.map((file) => readFileSync(file, 'utf8')).join('\n');
}

/**
 * The example of each signature of a function or class; undefined for one that has none, or no
 * description before it.
 */
function examplesOf(name: string, source: string): (string | undefined)[] {
  // The commands `predict` and `evaluate` are functions of the same names, which take `argv`.
  const declared = new RegExp(
    String.raw`^export declare (?:function|class|const) ${name}\b(?!\(argv)`,
    'gm',
  );
  return [...source.matchAll(declared)].map(({ index }) => {
    const before = source.slice(0, index).trimEnd();
    const comment = before.endsWith('*/')
      ? before.slice(before.lastIndexOf('/**') + 3, -2).replaceAll(/^ \* ?/gm, '')
      : '';
    const [description = '', ...examples] = comment.split(/^@example\r?\n/m);
    return description.trim() === '' ? undefined : examples[0];
  });
}

test('every public function has a description and an example that uses it, and the examples compile', (t) => {
  // Within the project, so that imports of TensorFlow.js are found.
  const cache = join(root, 'node_modules', '.cache');
  mkdirSync(cache, { recursive: true });
  const folder = mkdtempSync(join(cache, 'lockstep-examples-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const source = declarations();
  const functions = Object.entries(lockstep).flatMap(([name, value]) =>
    typeof value === 'function' ? [name] : [],
  );
  const isShown = (name: string, example: string | undefined): boolean =>
    new RegExp(`import \\{[^}]*\\b${name}\\b`).test(example ?? '');
  const files: string[] = [];
  const lacking = functions.filter((name) => {
    const examples = examplesOf(name, source);
    for (const [index, example = ''] of examples.entries()) {
      files.push(`${name}-${index}.mts`);
      writeFileSync(join(folder, files.at(-1)!), example);
    }
    return examples.length === 0 || !examples.every((example) => isShown(name, example));
  });
  assert.deepEqual(lacking, [], "these need an @example that imports them from 'lockstep'");

  // The compiler must find this mistake, and no other.
  writeFileSync(
    join(folder, 'mistake.mts'),
    "import { elementCount } from 'lockstep';\nelementCount('28');\n",
  );
  const paths = { lockstep: [join(root, 'packages', 'coordinator', 'dist', 'index.d.ts')] };
  const compilerOptions = {
    strict: true,
    noEmit: true,
    skipLibCheck: true,
    target: 'es2023',
    module: 'nodenext',
    types: ['node'],
    paths,
  };
  writeFileSync(
    join(folder, 'tsconfig.json'),
    JSON.stringify({ compilerOptions, files: [...files, 'mistake.mts'] }),
  );
  const compiler = join(root, 'node_modules', 'typescript', 'bin', 'tsc');
  const { stdout } = spawnSync(process.execPath, [compiler, '--pretty', 'false'], {
    cwd: folder,
    encoding: 'utf8',
    timeout: 300_000,
  });
  assert.match(stdout.trim(), /^mistake\.mts\(2,\d+\): error TS2345: .*$/);
});
