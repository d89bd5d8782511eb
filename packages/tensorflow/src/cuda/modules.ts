/**
 * Has the driver compile kernels for its GPU. It keeps the machine code in a cache on the disk, by the
 * kernel, the card and its own version, and compiles anew where it cannot write.
 */
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { type GpuKernel, kernelName } from '@lockstep/compiler';
import { LockstepError, sha256, usableCores } from '@lockstep/shared';
import { checked, type Driver, driverError, driverPath, maker } from './cuda-driver.ts';

/** Modules that several threads load. Its arrays lie in shared memory. */
export interface Queue {
  readonly library: string;
  readonly texts: readonly string[];
  /** How many texts have been taken, and how many are done. */
  readonly counts: Int32Array;
  /** For each text, the driver's answer and the module. */
  readonly results: Int32Array;
  readonly modules: BigUint64Array;
}

const loadPrototype = 'cuModuleLoadData(void *, str)';

/** Loads the modules of a queue until none is left, or `shouldPause`. The thread needs the GPU's context. */
export function work(
  driver: Driver,
  { texts, counts, results, modules }: Queue,
  shouldPause = (): boolean => false,
): void {
  const load = driver(loadPrototype);
  const module = new BigUint64Array(new ArrayBuffer(8));
  while (!shouldPause()) {
    const index = Atomics.add(counts, 0, 1);
    if (index >= texts.length) return;
    results[index] = load(module, texts[index]);
    modules[index] = module[0]!;
    Atomics.add(counts, 1, 1);
    Atomics.notify(counts, 1);
  }
}

/** A module from the driver's cache takes a millisecond. After so long, further threads pay. */
const aloneMs = 200;
const mostThreads = 16;
/** The longest that one kernel may take to compile. */
const compileTimeoutMs = 300_000;

/** Returns the driver's answer and the module for each text. */
function loadAll(driver: Driver, texts: readonly string[]): Pick<Queue, 'results' | 'modules'> {
  const shared = (bytes: number): SharedArrayBuffer => new SharedArrayBuffer(bytes);
  const queue: Queue = {
    library: driverPath(),
    texts,
    counts: new Int32Array(shared(8)),
    results: new Int32Array(shared(4 * texts.length)),
    modules: new BigUint64Array(shared(8 * texts.length)),
  };
  const startMs = performance.now();
  work(driver, queue, () => performance.now() - startMs > aloneMs);
  const manifest = createRequire(import.meta.url).resolve('@lockstep/tensorflow/package.json');
  const program = join(dirname(manifest), 'dist', 'bundle', 'compile-thread.js');
  const left = texts.length - queue.counts[0]!;
  for (let thread = 1; thread < Math.min(usableCores(), mostThreads, left / 2); thread += 1)
    // This thread takes whatever one that fails to start would have taken.
    new Worker(program, { workerData: queue, execArgv: [] }).on('error', () => {}).unref();
  work(driver, queue);
  for (let done; (done = Atomics.load(queue.counts, 1)) < texts.length;)
    if (Atomics.wait(queue.counts, 1, done, compileTimeoutMs) === 'timed-out')
      throw new LockstepError(
        'compute-failed',
        `NVIDIA's driver has not compiled a kernel within ${compileTimeoutMs / 60_000} minutes. Check the GPU with 'nvidia-smi -q', and start this worker again.`,
      );
  return queue;
}

/** A kernel that can be launched, until it is released. */
export interface LoadedKernel extends Pick<GpuKernel, 'blocks' | 'threads' | 'sharedBytes'> {
  /** The driver's CUfunction. */
  readonly code: bigint;
  /** The GPU must have finished with it. */
  readonly release: () => void;
}

/** CU_FUNC_ATTRIBUTE_MAX_DYNAMIC_SHARED_SIZE_BYTES, and its value unless it is raised. */
const sharedBytesAttribute = 8;
const usualSharedBytes = 48 * 1024;

export type LoadKernels = (kernels: readonly GpuKernel[]) => LoadedKernel[];

/** Equal kernels of all plans share a module. */
export function createKernelLoader(driver: Driver): LoadKernels {
  const functionOf = maker(driver, 'cuModuleGetFunction(_Out_ uint64_t *, uint64_t, str)');
  const setAttribute = checked(driver, 'cuFuncSetAttribute(uint64_t, int, int)');
  const unload = checked(driver, 'cuModuleUnload(uint64_t)');
  const known = new Map<string, { readonly module: bigint; users: number }>();
  return (kernels) => {
    const keys = kernels.map(({ ptx }) => sha256(ptx));
    const missing = [...new Map(keys.map((key, at) => [key, kernels[at]!.ptx]))].filter(
      ([key]) => !known.has(key),
    );
    // The longest first, so that the threads end together.
    missing.sort(([, left], [, right]) => right.length - left.length);
    const { results, modules } = loadAll(
      driver,
      missing.map(([, ptx]) => ptx),
    );
    missing.forEach(
      ([key], at) => results[at] === 0 && known.set(key, { module: modules[at]!, users: 0 }),
    );
    const failure = results.find((result) => result !== 0);
    if (failure !== undefined) throw driverError(driver, loadPrototype, failure);
    return kernels.map(({ blocks, threads, sharedBytes }, at) => {
      const entry = known.get(keys[at]!)!;
      const code = BigInt(functionOf(entry.module, kernelName));
      if (sharedBytes > usualSharedBytes) setAttribute(code, sharedBytesAttribute, sharedBytes);
      entry.users += 1;
      function release(): void {
        if ((entry.users -= 1) > 0) return;
        known.delete(keys[at]!);
        unload(entry.module);
      }
      return { code, blocks, threads, sharedBytes, release };
    });
  };
}
