/** Compiles the stand-in into a library that has the names of NVIDIA's. */
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { storeDirectory } from '../../../packages/tensorflow/src/native/store/store-directory.ts';

/**
 * The libraries that the stand-in replaces, beside the driver. They are preloaded, since workers
 * take their own before any of the system.
 */
export const replacedLibraries = [
  'libcudart.so.12',
  'libcublas.so.12',
  'libcublasLt.so.12',
  'libcudnn.so.9',
];

export const tensorflowForCuda = join(
  storeDirectory(),
  'cuda/tensorflow/libtensorflow_framework.so.2',
);

const sources = fileURLToPath(new URL('.', import.meta.url));
const cache = join(sources, '../../../node_modules/.cache');

/**
 * The functions that may succeed and do nothing in a stand-in that computes: they release handles,
 * tune a real GPU, or report errors, which the failing call has returned already.
 */
const harmless = new RegExp(
  `^(${[
    '__cuda(Register|Unregister|Init)\\w+',
    'nvml\\w+',
    'cuda(Get|PeekAt)LastError',
    'cu(da)?FuncSet\\w+',
    'cuDevicePrimaryCtx(SetFlags|Release)\\w*',
    'cuModuleUnload',
    'cublas(Lt)?Destroy\\w*',
    'cublasSetWorkspace_v2',
    // Only a fused layer would use it, and those are refused.
    'cudnn\\w+ActivationDescriptor',
    'cudnn(Destroy|\\w+VersionCheck)',
  ].join('|')})$`,
);

/** Floats are rounded where PTX says so, integers wrap around, and memory has no type. */
const computingFlags =
  '-O2 -mavx2 -mfma -mf16c -mbmi -ffp-contract=off -fno-math-errno -fwrapv -fno-strict-aliasing';

function run(command: string, args: readonly string[], variables: NodeJS.ProcessEnv = {}) {
  const env = { ...process.env, ...variables };
  return promisify(execFile)(command, args, { env, timeout: 900_000, maxBuffer: 2 ** 28 });
}

/** Returns assembly for every function of NVIDIA's that TensorFlow knows. Written ones win. */
async function fallbacks(computes: boolean): Promise<string> {
  const { stdout } = await run('nm', ['--dynamic', '--defined-only', tensorflowForCuda]);
  const names = new Set(stdout.match(/(?<= )(cu[A-Z]|cuda[A-Z]|__cuda|cublas|cudnn|nvml)\w*/g));
  const functions = [...names].map((name) => {
    const body =
      computes && !harmless.test(name)
        ? `lea 1f(%rip), %rdi\njmp stopAtUnknownFunction@PLT\n1: .asciz "${name}"`
        : 'xor %eax, %eax\nret';
    return `.weak ${name}\n.type ${name}, @function\n${name}:\n${body}\n`;
  });
  return `.section .note.GNU-stack, "", @progbits\n.text\n${functions.join('')}`;
}

/**
 * Compiles the stand-in, once for each version of its sources, and returns its folder. One that
 * computes needs AVX2 and liblz4.
 */
export async function buildStandIn(computes: boolean): Promise<string> {
  const files = (await readdir(sources, { recursive: true }))
    .filter((name) => /\.(cc|h)$/.test(name))
    .filter((name) => !(computes ? /^(counting|timing)\./ : /^computing\//).test(name))
    .toSorted()
    .map((name) => join(sources, name));
  const hash = createHash('sha256');
  for (const file of [...files, join(sources, 'build.ts'), join(sources, 'compile.sh')])
    hash.update(await readFile(file));
  const built = join(cache, `stand-in-${hash.digest('hex').slice(0, 16)}`);
  if (existsSync(built)) return built;
  await mkdir(cache, { recursive: true });
  const assembly = await fallbacks(computes);
  // Tests that start together wait for the first one's build.
  const command = [`${built}.lock`, 'sh', join(sources, 'compile.sh'), built];
  const compiling = run('flock', [...command, ...files.filter((file) => file.endsWith('.cc'))], {
    FLAGS: computes ? computingFlags : '-O1',
    LIBRARIES: computes ? '-l:liblz4.so.1' : '',
    ALIASES: ['libnvidia-ml.so.1', ...replacedLibraries].join(' '),
  });
  compiling.child.stdin!.end(assembly);
  await compiling;
  return built;
}
