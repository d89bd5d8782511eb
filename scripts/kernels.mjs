#!/usr/bin/env node
/**
 * `npm run kernels`: compiles packages/shared/assembly to WebAssembly and embeds it in
 * packages/shared/src/numbers/kernels/kernels.wasm.ts.
 *
 * The result is committed, so that neither users nor the build need the compiler. `--check` writes
 * nothing and fails if the committed file is not what the sources compile to; a test calls it. The
 * compiler's version is pinned: another version may give different bytes.
 */
import { readFileSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import asc from 'assemblyscript/asc';

const root = dirname(dirname(fileURLToPath(import.meta.url)));
const sourceFiles = [
  'kernels',
  'bfloat16',
  'eight-bits',
  'distances',
  'normals',
  'philox',
  'gelu',
  'attention',
  'vector',
  'product',
  'copies',
  'quantize',
].map((name) => `packages/shared/assembly/${name}.ts`);
const targetFile = 'packages/shared/src/numbers/kernels/kernels.wasm.ts';
// No runtime: the kernels allocate nothing, and the code that instantiates them provides the
// memory.
const simple = [
  '--optimizeLevel',
  '3',
  '--runtime',
  'stub',
  '--noAssert',
  '--importMemory',
  '--enable',
  'simd',
];
// Of a function that takes a vector: JavaScript could not call it, and does not.
const flags = [...simple, '--disableWarning', '112'];

async function compile() {
  let binary;
  const { error } = await asc.main(
    [...sourceFiles, '--baseDir', root, '--outFile', 'kernels.wasm', ...flags],
    {
      writeFile: (_name, contents) => {
        binary = contents;
      },
      stdout: process.stdout,
      stderr: process.stderr,
    },
  );
  return error === null ? binary : undefined;
}

/**
 * The exported functions as JavaScript calls them, one a line. Vectors cannot be passed from there.
 */
function declarations() {
  const sources = sourceFiles.map((file) => readFileSync(join(root, file), 'utf8')).join('\n');
  const functions = [...sources.matchAll(/^export function (\w+)\(([^)]*)\): (\w+)/gm)].filter(
    ([whole]) => !whole.includes('v128'),
  );
  const listed = (parameters) =>
    parameters.match(/\w+(?=:)/g)?.map((name) => `${name}: number`) ?? [];
  return functions.map(
    ([, name, given, result]) =>
      `  ${name}(${listed(given).join(', ')}): ${result === 'void' ? 'void' : 'number'};`,
  );
}

function embed(binary) {
  return `/** Generated from packages/shared/assembly by \`npm run kernels\`: do not edit. ${binary.length} bytes of WebAssembly, in base64. */
export const kernelsBase64 =
  '${Buffer.from(binary).toString('base64')}';

/** Addresses are in bytes, counts in elements. The sources say what each function computes. */
export interface Kernels {
${declarations().join('\n')}
}
`;
}

function fail(sentence) {
  console.error(sentence);
  process.exitCode = 1;
}

const binary = await compile();
if (binary === undefined) {
  fail('packages/shared/assembly does not compile: see above.');
} else if (!process.argv.includes('--check')) {
  await writeFile(join(root, targetFile), embed(binary));
} else if ((await readFile(join(root, targetFile), 'utf8').catch(() => '')) !== embed(binary)) {
  fail(
    `${targetFile} is not what packages/shared/assembly compiles to: run npm run kernels, and commit the result.`,
  );
}
