/** Compiles the stand-in into a library that has the names of NVIDIA's. */
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, readdir, readFile, symlink } from 'node:fs/promises';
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

/** Another name of the library, by which one that has the driver's name can link to it. */
export const ownLibrary = 'libstand-in.so';

const sources = fileURLToPath(new URL('.', import.meta.url));
const cache = join(sources, '../../../node_modules/.cache/stand-in');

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
    'cublas(Lt)?Destroy\\w*',
    'cublasSetWorkspace_v2',
    // Only a fused layer would use it, and those are refused.
    'cudnn\\w+ActivationDescriptor',
    'cudnn(Destroy|\\w+VersionCheck)',
  ].join('|')})$`,
);

/** Floats are rounded where PTX says so. */
const computingFlags = '-mavx2 -mfma -mf16c -mbmi -ffp-contract=off -fno-math-errno';

/**
 * Files that are compiled as one, since the standard library's headers and templates take longer
 * than most files. All kinds of stand-in share the objects.
 */
interface Unit {
  readonly flags: string;
  readonly files: readonly string[];
}

const inPtx = (...names: string[]): string[] => names.map((name) => `computing/ptx/${name}`);

const machine: Unit = {
  flags: '-O1',
  files: ['machine', 'driver', 'memory', 'modules', 'graphs', 'libraries'],
};
const counting: Unit = { flags: '-O1', files: ['counting', 'timing'] };
const computing: readonly Unit[] = [
  { flags: `-O2 ${computingFlags}`, files: inPtx('arithmetic') },
  {
    flags: `-O2 ${computingFlags}`,
    files: inPtx('flushing', 'interpreter', 'lanes', 'loads-and-stores'),
  },
  {
    flags: `-O1 ${computingFlags}`,
    files: [
      ...['copies', 'fat-binaries', 'kernels', 'streams'].map((name) => `computing/${name}`),
      ...inPtx('builder', 'lower', 'lower-arithmetic', 'module', 'syntax'),
    ],
  },
];
const computingLibraries: Unit = {
  flags: `-O2 ${computingFlags}`,
  files: ['convolutions', 'cublas', 'layers', 'unknown'].map((name) => `computing/${name}`),
};

const run = (command: string, args: readonly string[]) =>
  promisify(execFile)(command, args, { cwd: sources, timeout: 900_000, maxBuffer: 2 ** 28 });

async function compile(output: string, args: readonly string[], source: string): Promise<void> {
  const compiling = run('sh', ['compile.sh', output, ...args]);
  compiling.child.stdin!.end(source);
  await compiling;
}

/** Returns a path in the cache that depends on these texts, and on the contents of these files. */
async function cachedPath(texts: readonly string[], files: readonly string[]): Promise<string> {
  const hash = createHash('sha256').update(texts.join());
  for (const file of files) hash.update(await readFile(join(sources, file)));
  return join(cache, hash.digest('hex').slice(0, 16));
}

/** Returns the path of a unit's object. */
async function compileUnit({ flags, files }: Unit, headers: readonly string[]): Promise<string> {
  // Integers wrap around, and memory has no type.
  const args = `-std=c++20 -fPIC -fwrapv -fno-strict-aliasing ${flags} -c -x c++ -`.split(' ');
  const names = files.map((name) => `${name}.cc`);
  const object = `${await cachedPath(args, [...names, ...headers])}.o`;
  const source = names.map((name) => `#include "${name}"`).join('\n');
  if (!existsSync(object)) await compile(object, args, source);
  return object;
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
  return functions.join('');
}

/**
 * Compiles the stand-in, once for each version of its sources, and returns its folder. One that
 * computes needs AVX2. The driver alone needs nothing of TensorFlow's, and has only the functions
 * that are written.
 */
export async function buildStandIn(computes: boolean, driverOnly: boolean): Promise<string> {
  const ofKind = computes
    ? [...computing, ...(driverOnly ? [] : [computingLibraries])]
    : [counting];
  const all = await readdir(sources, { recursive: true });
  const headers = all.filter((name) => name.endsWith('.h')).toSorted();
  await mkdir(cache, { recursive: true });
  const objects = await Promise.all([machine, ...ofKind].map((unit) => compileUnit(unit, headers)));
  const exports = driverOnly ? 'driver.exports' : 'libraries.exports';
  const built = await cachedPath(objects, ['build.ts', exports]);
  const library = join(built, 'libcuda.so.1');
  if (existsSync(library)) return built;
  await mkdir(built, { recursive: true });
  for (const name of [
    ownLibrary,
    ...(driverOnly ? [] : ['libnvidia-ml.so.1', ...replacedLibraries]),
  ])
    await symlink('libcuda.so.1', join(built, name)).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== 'EEXIST') throw error;
    });
  const linking = `-Wl,-Bsymbolic,-z,defs,-z,noexecstack,--version-script=${exports}`;
  const assembly = driverOnly ? '' : await fallbacks(computes);
  await compile(library, ['-shared', linking, ...objects, '-x', 'assembler', '-'], assembly);
  return built;
}
