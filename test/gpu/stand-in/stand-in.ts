/**
 * A machine with NVIDIA GPUs that are not there. A library stands in for the driver, CUDA's
 * runtime, cuBLAS and cuDNN, and a script for nvidia-smi. On them TensorFlow's real CUDA build runs
 * all of its host code: loader, placer, checks of determinism, compilers and copies.
 *
 * Kernels are counted, not run, and every result is zero: this shows errors, launches and bytes,
 * and nothing about numbers.
 */
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { closeSync, existsSync, openSync, readFileSync, writeSync } from 'node:fs';
import {
  mkdir,
  mkdtemp,
  readdir,
  readFile,
  rename,
  rm,
  symlink,
  writeFile,
} from 'node:fs/promises';
import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { isOlder } from '@lockstep/shared';
import { storeDirectory } from '../../../packages/tensorflow/src/store/store-directory.ts';

export interface Machine {
  readonly gpus: number;
  readonly name: string;
  readonly computeCapability: string;
  readonly driver: string;
  readonly memoryMebibytes: number;
}

export const oneA100: Machine = {
  gpus: 1,
  name: 'Stand-in A100',
  computeCapability: '8.0',
  driver: '575.57.08',
  memoryMebibytes: 40_960,
};

/**
 * What a process has asked of its GPU. `ownNanoseconds`: processor time of the stand-in, for copies
 * that a GPU makes by itself. `products`: those of cuBLAS, and `products16` those among them with
 * factors of 16 bits. `peakDeviceBytes`: the most memory that it had at a time.
 */
const counterNames = [
  'launches',
  'uploads',
  'uploadedBytes',
  'pageableBytes',
  'downloads',
  'downloadedBytes',
  'waits',
  'ownNanoseconds',
  'products',
  'products16',
  'peakDeviceBytes',
] as const;
export type Counts = Readonly<Record<(typeof counterNames)[number], number>>;

/** The first driver of each version of CUDA that matters here, newest first. */
const cudaOfDrivers = [
  ['575', 12_090],
  ['570', 12_080],
  ['555', 12_050],
  ['525', 12_000],
  ['0', 11_040],
] as const;

/**
 * The libraries that the stand-in replaces, beside the driver. They are preloaded, since workers
 * take their own before any of the system.
 */
const replaced = ['libcudart.so.12', 'libcublas.so.12', 'libcublasLt.so.12', 'libcudnn.so.9'];

const sources = fileURLToPath(new URL('.', import.meta.url));
const tensorflow = join(storeDirectory(), 'cuda/tensorflow/libtensorflow_framework.so.2');

/**
 * Why tests on the stand-in are skipped, for their `skip` option; false where they run, or must
 * (CI).
 */
export const withoutCuda =
  existsSync(tensorflow) || process.env['LOCKSTEP_REQUIRE_CUDA'] === '1'
    ? false
    : 'no TensorFlow for CUDA: npm run native -- --cuda';

/**
 * Returns the environment variables under which programs find this machine. `directory` gets its
 * files, and the counters of processes.
 */
export async function standIn(
  directory: string,
  differences: Partial<Machine> = {},
): Promise<Record<string, string>> {
  const machine = { ...oneA100, ...differences };
  const { gpus, name, computeCapability, driver, memoryMebibytes } = machine;
  const uuids = Array.from(
    { length: gpus },
    (_, index) => `GPU-00000000-0000-0000-0000-${String(index).padStart(12, '0')}`,
  );
  await writeFile(join(directory, 'nvidia-smi'), nvidiaSmi(machine, uuids), { mode: 0o755 });
  const before = (first: string, variable: string): string =>
    [first, process.env[variable] ?? []].flat().join(delimiter);
  return {
    PATH: before(directory, 'PATH'),
    LD_LIBRARY_PATH: before(await builtLibraries(), 'LD_LIBRARY_PATH'),
    LD_PRELOAD: replaced.join(' '),
    STAND_IN_DIRECTORY: directory,
    STAND_IN_UUIDS: uuids.join(),
    STAND_IN_NAME: name,
    STAND_IN_CAPABILITY: computeCapability.replace('.', ''),
    STAND_IN_CUDA: String(cudaOfDrivers.find(([first]) => !isOlder(driver, first))![1]),
    STAND_IN_MEBIBYTES: String(memoryMebibytes),
  };
}

function nvidiaSmi(
  { name, computeCapability, driver, memoryMebibytes }: Machine,
  uuids: readonly string[],
): string {
  const print = (lineOf: (uuid: string, index: number) => string): string =>
    `printf '%s\\n' ${uuids.map((uuid, index) => `'${lineOf(uuid, index)}'`).join(' ')}`;
  return `#!/bin/sh
case $1 in
  -L) ${print((uuid, index) => `GPU ${index}: ${name} (UUID: ${uuid})`)} ;;
  --query-gpu=uuid,name,driver_version*) ${print((uuid) => `${uuid}, ${name}, ${driver}, ${memoryMebibytes}, Disabled, ${computeCapability}`)} ;;
esac
`;
}

/** What a process on the stand-in has asked of its GPU so far. `directory`: that of `standIn`. */
export function countsOf(directory: string, pid: number): Counts {
  const bytes = readFileSync(join(directory, `${pid}.counters`));
  return Object.fromEntries(
    counterNames.map((name, index) => [name, Number(bytes.readBigInt64LE(8 * index))]),
  ) as Counts;
}

export function countsBetween(before: Counts, after: Counts, divisor = 1): Counts {
  return Object.fromEntries(
    counterNames.map((name) => [name, (after[name] - before[name]) / divisor]),
  ) as Counts;
}

/**
 * From now on the GPU of a process answers everything with an uncorrectable error of its memory.
 */
export function breakGpu(directory: string, pid: number): void {
  const file = openSync(join(directory, `${pid}.counters`), 'r+');
  writeSync(file, Uint8Array.of(1), 0, 1, 8 * counterNames.length);
  closeSync(file);
}

async function run(command: string, ...args: string[]): Promise<string> {
  return (await promisify(execFile)(command, args, { timeout: 300_000, maxBuffer: 2 ** 28 }))
    .stdout;
}

/**
 * Compiles the stand-in, once for each version of its sources. Returns the folder in which it has
 * the names of NVIDIA's libraries.
 */
async function builtLibraries(): Promise<string> {
  const files = (await readdir(sources)).toSorted().map((name) => join(sources, name));
  const hash = createHash('sha256');
  for (const file of files) hash.update(await readFile(file));
  const cache = join(sources, '../../../node_modules/.cache');
  const built = join(cache, `stand-in-${hash.digest('hex').slice(0, 16)}`);
  if (existsSync(built)) return built;
  await mkdir(cache, { recursive: true });
  const building = await mkdtemp(`${built}-`);
  // Every other function of NVIDIA's that TensorFlow knows succeeds, and does nothing.
  const known = new Set(
    (await run('nm', '--dynamic', '--defined-only', tensorflow)).match(
      /(?<= )(cu[A-Z]|cuda[A-Z]|__cuda|cublas|cudnn|nvml)\w*/g,
    ),
  );
  const others = join(building, 'others.s');
  const functions = [...known].map((name) => `.weak ${name}\n.type ${name}, @function\n${name}:\n`);
  await writeFile(
    others,
    `.section .note.GNU-stack, "", @progbits\n.text\n${functions.join('')}xorl %eax, %eax\nret\n`,
  );
  const own = files.filter((file) => file.endsWith('.cc'));
  await run(
    'c++',
    '-std=c++17',
    '-O1',
    '-fPIC',
    '-shared',
    '-Wl,-Bsymbolic',
    ...own,
    others,
    '-o',
    join(building, 'libcuda.so.1'),
  );
  for (const name of ['libnvidia-ml.so.1', ...replaced])
    await symlink('libcuda.so.1', join(building, name));
  // Another test may have been faster.
  await rename(building, built).catch(() => rm(building, { recursive: true }));
  return built;
}
