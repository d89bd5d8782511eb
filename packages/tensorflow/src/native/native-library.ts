import { createRequire } from 'node:module';
import { LockstepError, type UserMessage, msg, option, system, type Tf } from '@lockstep/shared';
import { requireTfjsNode } from './binding/require-tfjs-node.ts';
import {
  findInstallation,
  findPackage,
  type Installation,
  nativeCommand,
  type NativeKind,
  tfjsNodePackages,
} from './store/installation.ts';
import { tuneTileGradient } from '../repairs/gradients.ts';
import { tuneActivationGradients } from './kernels/activation-gradients.ts';
import { tuneKernels } from './kernels/index.ts';
import { backendName } from './kernels/node-op.ts';

const require = createRequire(import.meta.url);

/**
 * TensorFlow reads these while it loads. Threads within an operation decide its bits. Threads
 * between operations are only for graphs whose bits they cannot change, which have a pool of their
 * own (graph/threaded-session.ts).
 */
const fixedEnvironment = {
  TF_NUM_INTRAOP_THREADS: '1',
  TF_NUM_INTEROP_THREADS: '1',
  OMP_NUM_THREADS: '1',
  TF_DETERMINISTIC_OPS: '1',
  // Else it plans oneDNN's kernel for the gradient of each convolution's filter anew in every step.
  // The bits are the same.
  TF_MKL_OPTIMIZE_PRIMITIVE_MEMUSE: 'false',
} as const;
/**
 * The level of TensorFlow's log, unless the user has set one: it shows errors, and hides warnings
 * and informational messages.
 */
const defaultLogLevel = '2';
const logLevelVariable = 'TF_CPP_MIN_LOG_LEVEL';

/**
 * The package whose TensorFlow this process has loaded. A second TensorFlow would share its
 * symbols.
 */
let loadedPackage: string | undefined;

/** Requires tfjs-node, or its twin for GPUs, on the libraries of an installation. */
function requirePackage(
  kind: NativeKind,
  name: string,
  installation: Installation | undefined,
): void {
  process.env[logLevelVariable] ??= defaultLogLevel;
  restoreUtilFunctions(require('node:util') as Record<string, unknown>);
  // Without an installation, the package may have an addon of its own.
  if (installation === undefined) require(name);
  else requireTfjsNode(findPackage(kind, name) ?? name, installation.libraries);
  loadedPackage = name;
}

/**
 * Loads tfjs-node for a script, with all cores, and returns its exports. It gets those gradients of
 * the workers that are faster in eager execution too. Throws `backend-unavailable`.
 */
export function requireForScript(): unknown {
  const name = tfjsNodePackages.tensorflow;
  if (loadedPackage !== undefined && loadedPackage !== name) refuseSecond('tensorflow');
  const hasLogLevel = logLevelVariable in process.env;
  try {
    requirePackage('tensorflow', name, findInstallation('tensorflow'));
  } catch (cause) {
    const cure = system.hasNativeBackends
      ? `Run '${nativeCommand('tensorflow')}', or remove that import`
      : `TensorFlow has no library for ${system.name} on ${process.arch}, so remove that import`;
    const sentence = `'lockstep/node' needs TensorFlow, but ${name} ${whyNotLoaded(name, cause)}. ${cure}: fit and train work without it.`;
    throw new LockstepError('backend-unavailable', sentence, { cause });
  } finally {
    // TensorFlow has read it for good with its first message, which it logs while it loads.
    if (!hasLogLevel) delete process.env[logLevelVariable];
  }
  const tf = require(findPackage('tensorflow') ?? name) as Tf;
  tuneTileGradient(tf);
  tuneActivationGradients(tf);
  return tf;
}

function refuseSecond(backend: NativeKind): never {
  const sentence = `Backend ${backend}: this process has already loaded the TensorFlow of ${loadedPackage}, and a process can load only one TensorFlow library.`;
  throw new LockstepError('backend-unavailable', sentence);
}

/**
 * Loads an npm package with TensorFlow as the backend of TF.js, with the kernels for `tunedFor`.
 * Throws `backend-unavailable`.
 */
export async function loadNativePackage(
  backend: NativeKind,
  packageName: string,
  environment: Readonly<Record<string, string>> = {},
  tunedFor: NativeKind = backend,
  installation: Installation | undefined = findInstallation(backend),
): Promise<Tf> {
  if (loadedPackage !== undefined && loadedPackage !== packageName) refuseSecond(backend);
  Object.assign(process.env, fixedEnvironment, environment);
  const tf = require('@tensorflow/tfjs') as Tf;
  try {
    requirePackage(backend, packageName, installation);
    if (!(await tf.setBackend(backendName)))
      throw new Error("TF.js could not initialize the package's backend");
    tuneKernels(tf, tunedFor);
    return tf;
  } catch (error) {
    // Both packages register their kernels under one name before they look for their addon. The
    // next one would warn about each.
    for (const { kernelName } of tf.getKernelsForBackend(backendName))
      tf.unregisterKernel(kernelName, backendName);
    throw new LockstepError('backend-unavailable', sentenceOn(backend, packageName, error), {
      cause: error,
    });
  }
}

function sentenceOn(backend: NativeKind, packageName: string, error: unknown): UserMessage {
  const others = msg`choose ${option({ backend: 'jit' })}, or ${option({ backend: 'webgpu' })} for the GPU`;
  if (backend === 'cuda' && !system.hasCudaBackend)
    return msg`Backend cuda needs Linux on x64, and this is ${system.name} on ${process.arch}; ${others}.`;
  if (!system.hasNativeBackends)
    return msg`Backend ${backend}: TensorFlow has no library for ${system.name} on ${process.arch}; ${others}.`;
  return msg`Backend ${backend}: ${packageName} ${whyNotLoaded(packageName, error)}. Run '${nativeCommand(backend)}', or choose ${option({ backend: 'jit' })}.`;
}

/** Why a package did not load, in a few words that follow its name in a sentence. */
export function whyNotLoaded(packageName: string, error: unknown): string {
  const { code } = error as { code?: unknown };
  const message = error instanceof Error ? error.message : String(error);
  const line = (message.split('\n')[0] ?? '').trim().slice(0, 200);
  if (
    (code === 'MODULE_NOT_FOUND' || code === 'ERR_MODULE_NOT_FOUND') &&
    message.includes(`'${packageName}'`)
  )
    return 'is not installed';
  if (message.includes('native addon module')) return 'has no TensorFlow library yet';
  if (code === 'ERR_DLOPEN_FAILED') return `has an addon that this machine cannot load (${line})`;
  return `does not load (${line})`;
}

/**
 * Restores two functions of `util` that Node 23 removed and tfjs-node 4.22 calls
 * (tensorflow/tfjs#8425, merged, never released).
 */
export function restoreUtilFunctions(util: Record<string, unknown>): void {
  util['isNullOrUndefined'] = (value: unknown): boolean => value === null || value === undefined;
  util['isArray'] = Array.isArray;
}
