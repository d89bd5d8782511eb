#!/usr/bin/env node
/**
 * `npm run ptx`: compiles packages/tensorflow/cuda/kernels.cu to PTX, NVIDIA's portable assembly,
 * which each driver compiles for its GPU.
 *
 * The result is committed, so that users need no compiler. This one is NVRTC, in the version that
 * `npm run native -- --cuda` pins. `--check` writes nothing, and fails if the committed file is not
 * what the source compiles to; a test calls it.
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import koffi from 'koffi';

const root = dirname(dirname(fileURLToPath(import.meta.url)));
const sourceFile = 'packages/tensorflow/cuda/kernels.cu';
const targetFile = 'packages/tensorflow/src/cuda/kernels.ptx.ts';
const libraries = join(
  process.env.LOCKSTEP_NATIVE_DIR || join(root, '.native'),
  'cuda/nvidia/cuda_nvrtc/lib',
);
// No fused multiply-add, denormals kept, and division and square root rounded as IEEE 754 has them.
// Pascal is TensorFlow's oldest GPU.
const flags = [
  '-arch=compute_60',
  '--fmad=false',
  '--ftz=false',
  '--prec-div=true',
  '--prec-sqrt=true',
];

function fail(sentence) {
  console.error(sentence);
  process.exit(1);
}

function compile(source) {
  if (!existsSync(libraries))
    fail("NVIDIA's compiler is not installed: run 'npm run native -- --cuda' first.");
  // NVRTC loads it by its name.
  const builtins = koffi.load(join(libraries, 'libnvrtc-builtins.so.12.9'), { global: true });
  const nvrtc = koffi.load(join(libraries, 'libnvrtc.so.12'));
  const program = [null];
  nvrtc.func('int nvrtcCreateProgram(_Out_ void **, str, str, int, void *, void *)')(
    program,
    source,
    'kernels.cu',
    0,
    null,
    null,
  );
  const hasFailed =
    nvrtc.func('int nvrtcCompileProgram(void *, int, str *)')(program[0], flags.length, flags) !==
    0;
  const what = hasFailed ? 'ProgramLog' : 'PTX';
  const size = [0];
  nvrtc.func(`int nvrtcGet${what}Size(void *, _Out_ size_t *)`)(program[0], size);
  const bytes = Buffer.alloc(size[0]);
  nvrtc.func(`int nvrtcGet${what}(void *, void *)`)(program[0], bytes);
  builtins.unload();
  const text = bytes.toString('latin1', 0, bytes.length - 1);
  return hasFailed ? fail(text) : text;
}

// The oldest version that has all of its instructions: a driver refuses PTX that is newer than
// itself.
const lines = compile(readFileSync(join(root, sourceFile), 'utf8'))
  .replace(/^\.version .*/m, '.version 6.0')
  .split('\n')
  .map((line) =>
    line
      .replace(/\/\/.*/, '')
      .trim()
      .replaceAll(/\s+/g, ' '),
  )
  .filter((line) => line !== '');
const file = `/** Generated from ${sourceFile} by \`npm run ptx\`: do not edit. */
export const kernelsPtx: string = \`
${lines.join('\n')}
\`;
`;
if (!process.argv.includes('--check')) writeFileSync(join(root, targetFile), file);
else if (readFileSync(join(root, targetFile), 'utf8') !== file)
  fail(
    `${targetFile} is not what ${sourceFile} compiles to: run npm run ptx, and commit the result.`,
  );
