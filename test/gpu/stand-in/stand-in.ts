/**
 * A machine with NVIDIA GPUs that are not there. A library stands in for the driver, CUDA's
 * runtime, cuBLAS and cuDNN, and a script for nvidia-smi. On them TensorFlow's real CUDA build runs
 * all of its host code: loader, placer, checks of determinism, compilers and copies.
 *
 * By default kernels are counted, not run, and every result is zero: that shows errors, launches
 * and bytes, and what a step costs the host. With `timing` they take the predicted time
 * (timing.h), and with `computes` the CPU runs them (computing/). With `driverOnly` the machine has
 * neither TensorFlow nor NVIDIA's libraries.
 */
import { closeSync, existsSync, openSync, readFileSync, writeSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { delimiter, join } from 'node:path';
import { isOlder } from '@lockstep/shared';
import { buildStandIn, replacedLibraries, tensorflowForCuda } from './build.ts';
import { driverFolder, gpuUuid, type NvidiaSmi, writeNvidiaSmi } from './nvidia-smi.ts';
import { layOutWsl, wslMachine } from './wsl.ts';

/** How long a GPU that does not compute takes. Times of its kernels come from bench/. */
export interface Timing {
  /** Stretches all of its times, for a host that is so many times slower than the one predicted. */
  readonly slowdown: number;
  /** The host's time in the driver, for a kernel or a copy. */
  readonly launchSeconds: number;
  /** The least time of a kernel or a copy. */
  readonly kernelSeconds: number;
  readonly memoryBytesPerSecond: number;
  readonly busBytesPerSecond: number;
}

/** What can be broken: the GPU has an uncorrectable error of its memory, or a library's calls fail. */
const parts = [undefined, 'gpu', 'cublas', 'cudnn'] as const;
type Part = NonNullable<(typeof parts)[number]>;

/**
 * When `.ftz` arithmetic tests whether a result is below 2^-126, and so becomes zero: after rounding
 * to 24 digits, as x64 and the compiler's primitives do; after IEEE's rounding to a denormal's fewer
 * digits; or before rounding.
 */
const underflows = ['after-rounding', 'after-denormal-rounding', 'before-rounding'] as const;

export interface Machine {
  readonly gpus: number;
  readonly name: string;
  readonly computeCapability: string;
  readonly driver: string;
  readonly memoryMebibytes: number;
  readonly multiprocessors: number;
  /** The indices of the GPUs whose memory other processes have filled. */
  readonly busyGpus: readonly number[];
  /** The memory of each GPU that other processes hold. */
  readonly takenMebibytes?: number;
  /** The workspace that cuDNN's first engine needs, on a GPU that does not compute. */
  readonly workspaceMebibytes?: number;
  /** Whether that engine fails to execute, while the one of the fallback list works. */
  readonly firstEngineFails?: boolean;
  /** A file in which a GPU that does not compute records its convolutions, for real-cudnn.ts. */
  readonly convolutionsFile?: string;
  readonly broken?: Part;
  /** The errors of cuda.h with which the driver refuses to start, and to give a context. */
  readonly initError?: number;
  readonly contextError?: number;
  /** False for a GPU that cannot pin read-only memory. */
  readonly pinsReadOnly?: boolean;
  /** The most of the host's memory that the driver pins for a process. Absent: no limit. */
  readonly pinnedMebibytes?: number;
  /** Whether the driver lies as under WSL 2, behind one for Linux that does not work (wsl.ts). */
  readonly isWsl?: boolean;
  /**
   * Whether a GPU that computes rounds the factors of products to TF32 where that is allowed, and adds
   * in an order that depends on their shapes.
   */
  readonly hasTensorCores?: boolean;
  readonly underflow: (typeof underflows)[number];
  /** Whether `fma.rn.ftz.f32` rounds its product before it adds, which no sound card does. */
  readonly hasUnfusedFma?: boolean;
  /** Whether kernels give true numbers. */
  readonly computes: boolean;
  /**
   * Whether the machine has only the driver. That builds without TensorFlow, and programs do not see
   * one that is installed.
   */
  readonly driverOnly?: boolean;
  /** Absent: its work takes no time. */
  readonly timing?: Timing;
  /** Decides which work of a GPU that computes runs late, its order, and the times of events. */
  readonly seed: number;
  /** Absent: it is on the PATH, and answers at once for all GPUs. */
  readonly nvidiaSmi?: NvidiaSmi;
}

export const oneA100: Machine = {
  gpus: 1,
  name: 'Stand-in A100',
  computeCapability: '8.0',
  driver: '575.57.08',
  memoryMebibytes: 40_960,
  multiprocessors: 108,
  busyGpus: [],
  underflow: 'after-rounding',
  computes: false,
  seed: Number(process.env['LOCKSTEP_FUZZ_SEED'] ?? 1),
};

/**
 * What a process has asked of its GPU. `ownNanoseconds`: processor time of the stand-in, for copies
 * that a GPU makes by itself. `products`: those of cuBLAS, and `products16` those among them with
 * factors of 16 bits. `peakDeviceBytes`: the most memory that it had at a time. `pinnedBytes`:
 * the host's memory that is pinned now. `openedGpus`: a bit for each GPU that it asked for a
 * context. With `timing`, `busyNanoseconds`: the time of its kernels, without the slowdown; and
 * `resultAtNanoseconds`: when the results of the last function began to arrive, by the monotonic
 * clock. `fallbackConvolutions`: those that did not take cuDNN's first engine. `graphKernels`: the
 * kernels that ran in graphs, each of which is one of the `launches`.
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
  'pinnedBytes',
  'openedGpus',
  'busyNanoseconds',
  'resultAtNanoseconds',
  'fallbackConvolutions',
  'graphKernels',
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
 * A stand-in that computes needs each module's PTX, so XLA must assemble one module at a time with
 * ptxas. It has no CUDA graphs.
 */
const xlaFlags = [
  '--xla_gpu_force_compilation_parallelism=1',
  '--xla_gpu_enable_libnvjitlink=false',
  '--xla_gpu_enable_libnvptxcompiler=false',
  '--xla_gpu_enable_command_buffer=',
];

const computingVariables = (): Record<string, string> => ({
  XLA_FLAGS: [process.env['XLA_FLAGS'] ?? [], xlaFlags].flat().join(' '),
  // TensorFlow would search megabytes around each convolution for stray writes of cuDNN's.
  TF_DISABLE_RZ_CHECK: '1',
});

const isRequired = process.env['LOCKSTEP_REQUIRE_CUDA'] === '1';

/**
 * Why tests on the stand-in are skipped, for their `skip` option; false where they run, or must
 * (CI).
 */
export const withoutCuda =
  existsSync(tensorflowForCuda) || isRequired
    ? false
    : 'no TensorFlow for CUDA: npm run native -- --cuda';

function canBuildDriver(): boolean {
  const folders = (process.env['PATH'] ?? '').split(delimiter);
  return (
    process.platform === 'linux' &&
    process.arch === 'x64' &&
    /\bavx2\b/.test(readFileSync('/proc/cpuinfo', 'utf8')) &&
    folders.some((folder) => existsSync(join(folder, 'c++')))
  );
}

/** The same for tests on a machine that is `driverOnly`. */
export const withoutDriver =
  isRequired || canBuildDriver()
    ? false
    : "no stand-in for NVIDIA's driver: it needs Linux on x64 with AVX2, and g++ 12 or later";

/**
 * Returns the environment variables under which programs find this machine. `directory` gets its
 * files, and the counters of processes.
 */
export async function standIn(
  directory: string,
  differences: Partial<Machine> = {},
): Promise<Record<string, string>> {
  const machine = { ...oneA100, ...(differences.isWsl === true && wslMachine), ...differences };
  const { gpus, name, computeCapability, driver, memoryMebibytes, computes } = machine;
  const { driverOnly = false } = machine;
  const uuids = Array.from({ length: gpus }, (_, index) => gpuUuid(index));
  await writeNvidiaSmi(directory, machine);
  const built = await buildStandIn(computes, driverOnly);
  const ofWsl = machine.isWsl === true ? await layOutWsl(directory, built) : [];
  const libraries = [...ofWsl, built, driverFolder(directory)].join(delimiter);
  const before = (first: string, variable: string): string =>
    [first, process.env[variable] ?? []].flat().join(delimiter);
  return {
    PATH: before(directory, 'PATH'),
    LD_LIBRARY_PATH: before(libraries, 'LD_LIBRARY_PATH'),
    ...(driverOnly
      ? { STAND_IN_DRIVER_ONLY: '1', LOCKSTEP_NATIVE_DIR: join(directory, 'no-tensorflow') }
      : { LD_PRELOAD: replacedLibraries.join(' '), ...(computes && computingVariables()) }),
    // The test runner hides all GPUs.
    ...(process.env['CUDA_VISIBLE_DEVICES'] === '-1' && {
      CUDA_VISIBLE_DEVICES: [...uuids.keys()].join() || '0',
    }),
    STAND_IN_DIRECTORY: directory,
    STAND_IN_UUIDS: uuids.join(),
    STAND_IN_NAME: name,
    STAND_IN_CAPABILITY: computeCapability.replace('.', ''),
    STAND_IN_CUDA: String(cudaOfDrivers.find(([first]) => !isOlder(driver, first))![1]),
    STAND_IN_MEBIBYTES: String(memoryMebibytes),
    STAND_IN_MULTIPROCESSORS: String(machine.multiprocessors),
    STAND_IN_BUSY_GPUS: machine.busyGpus.join(),
    STAND_IN_TAKEN_MEBIBYTES: String(machine.takenMebibytes ?? 0),
    STAND_IN_WORKSPACE_MEBIBYTES: String(machine.workspaceMebibytes ?? 0),
    STAND_IN_FIRST_ENGINE_FAILS: machine.firstEngineFails === true ? '1' : '0',
    ...(machine.convolutionsFile !== undefined && {
      STAND_IN_CONVOLUTIONS: machine.convolutionsFile,
    }),
    STAND_IN_BROKEN_PART: String(parts.indexOf(machine.broken)),
    STAND_IN_INIT_ERROR: String(machine.initError ?? 0),
    STAND_IN_CONTEXT_ERROR: String(machine.contextError ?? 0),
    STAND_IN_PINS_READ_ONLY: machine.pinsReadOnly === false ? '0' : '1',
    ...(machine.pinnedMebibytes !== undefined && {
      STAND_IN_PINNED_MEBIBYTES: String(machine.pinnedMebibytes),
    }),
    ...(machine.isWsl === true && { WSL_DISTRO_NAME: 'Ubuntu' }),
    STAND_IN_TENSOR_CORES: machine.hasTensorCores === true ? '1' : '0',
    STAND_IN_UNDERFLOW: String(underflows.indexOf(machine.underflow)),
    STAND_IN_UNFUSED: machine.hasUnfusedFma === true ? '1' : '0',
    STAND_IN_SEED: String(machine.seed),
    ...(machine.timing && { STAND_IN_TIMING: inNanoseconds(machine.timing).join(' ') }),
  };
}

function inNanoseconds(timing: Timing): number[] {
  const times = [timing.launchSeconds, timing.kernelSeconds].map((seconds) => seconds * 1e9);
  const rates = [timing.memoryBytesPerSecond, timing.busBytesPerSecond].map((rate) => rate / 1e9);
  return [timing.slowdown, ...times, ...rates];
}

/** What a process on the stand-in has asked of its GPU so far. `directory`: that of `standIn`. */
export function countsOf(directory: string, pid: number): Counts {
  const bytes = readFileSync(join(directory, `${pid}.counters`));
  return Object.fromEntries(
    counterNames.map((name, index) => [name, Number(bytes.readBigInt64LE(8 * index))]),
  ) as Counts;
}

/** The counts of every process that has used the stand-in of this directory. */
export async function countsIn(directory: string): Promise<Counts[]> {
  const files = (await readdir(directory)).filter((name) => name.endsWith('.counters'));
  return files.map((name) => countsOf(directory, parseInt(name)));
}

export function countsBetween(before: Counts, after: Counts, divisor = 1): Counts {
  return Object.fromEntries(
    counterNames.map((name) => [name, (after[name] - before[name]) / divisor]),
  ) as Counts;
}

/** Breaks a part of the GPU of a running process. With `none` it works again. */
export function breakGpu(directory: string, pid: number, part: Part | 'none' = 'gpu'): void {
  writeControl(directory, pid, 0, part === 'none' ? 0 : parts.indexOf(part));
}

/** Changes how much of the memory of a running process's GPU other processes hold. */
export function takeMemory(directory: string, pid: number, mebibytes: number): void {
  writeControl(directory, pid, 1, mebibytes);
}

/** Writes one of the numbers that follow a process's counters. */
function writeControl(directory: string, pid: number, index: number, value: number): void {
  const file = openSync(join(directory, `${pid}.counters`), 'r+');
  writeSync(file, BigInt64Array.of(BigInt(value)), 0, 8, 8 * (counterNames.length + index));
  closeSync(file);
}
