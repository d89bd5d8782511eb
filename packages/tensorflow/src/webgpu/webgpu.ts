/**
 * Backend `webgpu`: a GPU of any vendor through npm `webgpu` (Dawn: Vulkan, Metal or Direct3D 12)
 * and @tensorflow/tfjs-backend-webgpu.
 */
import { createRequire } from 'node:module';
import { LockstepError, msg, option, system, type Tf } from '@lockstep/shared';
import type { Backend, PhaseFunction } from '../backend/backend.ts';
import { whyNotLoaded } from '../native/native-library.ts';
import {
  type CreateGpu,
  type GpuAdapter,
  type GpuDevice,
  type GpuEntry,
  openAdapter,
} from './webgpu-adapters.ts';

const dawnPackage = 'webgpu';
const tfjsPackage = '@tensorflow/tfjs-backend-webgpu';
/** TF.js's name for its WebGPU backend. */
const tfjsName = 'webgpu';
const require = createRequire(import.meta.url);

/**
 * The limits of a WebGPU device that are raised, as TF.js itself would. WebGPU's defaults allow 128
 * MiB per tensor.
 */
const wantedLimits = [
  'maxBufferSize',
  'maxStorageBufferBindingSize',
  'maxComputeWorkgroupStorageSize',
  'maxComputeWorkgroupsPerDimension',
  'maxComputeWorkgroupSizeX',
  'maxComputeInvocationsPerWorkgroup',
] as const;

/**
 * WebGPU implementations, kept from the garbage collector: Dawn ends the process if one is
 * collected while its device is used.
 */
const entriesInUse: GpuEntry[] = [];

interface Dawn {
  readonly create: CreateGpu;
  /** A browser's global classes and constants of WebGPU. */
  readonly globals: object;
}

interface TfjsBackend {
  read(dataId: object): Promise<unknown>;
  readSync(dataId: object): unknown;
}

type WebGpuBackend = new (device: GpuDevice, info: GpuAdapter['info']) => TfjsBackend;

/**
 * Loads TF.js on the GPU with the number `wanted`, or the first one. Throws `backend-unavailable`
 * or `gpu-unavailable`.
 */
export async function loadWebgpu(wanted: number | undefined): Promise<Backend> {
  const { create, globals } = await loadPackage<Dawn>(
    dawnPackage,
    () => import(dawnPackage) as Promise<Dawn>,
  );
  const allowSoftware = process.env['LOCKSTEP_WEBGPU_SOFTWARE'] === '1';
  const { entry, adapter, device: name, remark } = await openAdapter(create, wanted, allowSoftware);
  entriesInUse.push(entry);
  const device = await openDevice(adapter, name);
  const fault = watch(device, name);
  Object.assign(globalThis, globals);
  const tf = require('@tensorflow/tfjs') as Tf;
  const { WebGPUBackend } = await loadPackage<{ WebGPUBackend: WebGpuBackend }>(
    tfjsPackage,
    async () => require(tfjsPackage),
  );
  const backend = withNavigatorGpu(entry, () => new WebGPUBackend(device, adapter.info));
  reportFaults(backend, fault);
  // By default TF.js computes small tensors in JavaScript, which reads synchronously and gives
  // different bits.
  tf.env().set('WEBGPU_CPU_FORWARD', false);
  if (tf.findBackend(tfjsName) !== null) tf.removeBackend(tfjsName);
  tf.registerBackend(tfjsName, () => backend as unknown as ReturnType<Tf['backend']>);
  if (!(await tf.setBackend(tfjsName)))
    throw new LockstepError(
      'backend-unavailable',
      `Backend webgpu: ${tfjsPackage} could not initialize its backend.`,
    );
  return {
    name: 'webgpu',
    device: name,
    tf,
    compile: (eager) => guarded(fault, eager),
    ...(remark === undefined ? {} : { remark }),
  };
}

async function loadPackage<T>(packageName: string, load: () => Promise<T>): Promise<T> {
  try {
    return await load();
  } catch (cause) {
    // On macOS and Windows, a binary that is there and does not load lacks a part of the system.
    const lacksLibrary =
      !system.isLinux && (cause as NodeJS.ErrnoException).code === 'ERR_DLOPEN_FAILED';
    const cure = msg`${lacksLibrary ? `Install ${system.webgpuNeeds}` : `Run '${installCommand(packageName)}'`}, or choose ${option({ backend: 'jit' })}.`;
    throw new LockstepError(
      'backend-unavailable',
      msg`Backend webgpu: ${packageName} ${whyNotLoaded(packageName, cause)}. ${cure}`,
      { cause },
    );
  }
}

/** Installs an optional dependency without its scripts: where one fails, npm leaves the package out without a word. */
function installCommand(name: string): string {
  const { optionalDependencies } = require('@lockstep/tensorflow/package.json') as {
    optionalDependencies: Readonly<Record<string, string>>;
  };
  const version = optionalDependencies[name];
  return `npm install --ignore-scripts ${name}${version === undefined ? '' : `@${version}`}`;
}

async function openDevice(adapter: GpuAdapter, name: string): Promise<GpuDevice> {
  try {
    return await adapter.requestDevice({
      requiredLimits: Object.fromEntries(
        wantedLimits.map((limit) => [limit, adapter.limits[limit]!]),
      ),
    });
  } catch (error) {
    throw new LockstepError(
      'gpu-unavailable',
      `Backend webgpu: ${name} provides no WebGPU device: ${firstLine(error)}`,
      { cause: error },
    );
  }
}

/** Returns the first error of the GPU, if any. All later results are invalid. */
type Fault = () => LockstepError | undefined;

/**
 * Watches a GPU for errors, which WebGPU reports apart from calls: a tensor whose allocation failed
 * would read as zeros.
 */
function watch(device: GpuDevice, name: string): Fault {
  let fault: LockstepError | undefined;
  device.addEventListener('uncapturederror', ({ error }) => {
    fault ??= new LockstepError('compute-failed', `The GPU failed (${name}): ${firstLine(error)}`, {
      cause: error,
    });
  });
  void device.lost.then(({ message }) => {
    fault ??= new LockstepError(
      'compute-failed',
      `The GPU was lost (${name}): ${firstLine({ message })}. Start the worker again.`,
    );
  });
  return () => fault;
}

/**
 * Makes reading a tensor throw the GPU's error: reads wait for the GPU, and could return values
 * that were never computed.
 */
function reportFaults(backend: TfjsBackend, fault: Fault): void {
  const read = backend.read.bind(backend);
  const readSync = backend.readSync.bind(backend);
  backend.read = async (dataId) => {
    const values = await read(dataId).catch((error: unknown) => {
      throw fault() ?? error;
    });
    throwIfAny(fault);
    return values;
  };
  backend.readSync = (dataId) => {
    try {
      return readSync(dataId);
    } catch (cause) {
      const sentence = msg`A loss or a layer reads a tensor's value before it returns (dataSync, arraySync, or an operation that does), which WebGPU cannot do. Use tensor operations instead, or another ${option('backend')}.`;
      throw new LockstepError('recipe-invalid', sentence, { cause });
    }
  };
}

function throwIfAny(fault: Fault): void {
  const error = fault();
  if (error !== undefined) throw error;
}

function guarded(fault: Fault, eager: PhaseFunction): PhaseFunction {
  return (inputs) => {
    throwIfAny(fault);
    try {
      return eager(inputs);
    } catch (error) {
      throw fault() ?? error;
    }
  };
}

/**
 * Sets `navigator.gpu`, which TF.js looks for, while `make` runs only: other libraries take a
 * navigator for a browser.
 */
function withNavigatorGpu<T>(gpu: object, make: () => T): T {
  // Node 20 has no navigator, and later versions have one without `gpu`.
  const own = (globalThis as { navigator?: object }).navigator;
  const navigator = own ?? {};
  if (own === undefined)
    Object.defineProperty(globalThis, 'navigator', { value: navigator, configurable: true });
  Object.defineProperty(navigator, 'gpu', { value: gpu, configurable: true });
  try {
    return make();
  } finally {
    Reflect.deleteProperty(navigator, 'gpu');
    if (own === undefined) Reflect.deleteProperty(globalThis, 'navigator');
  }
}

/**
 * The first line of an error's message. WebGPU's errors are not `Error`s, and some have an empty
 * message.
 */
function firstLine(error: unknown): string {
  const { message } = error as { message?: unknown };
  const text = typeof message === 'string' ? message.trim() : String(error);
  return text === '' ? 'no reason given' : text.split('\n')[0]!.slice(0, 300);
}
