/**
 * Tries whether a backend works on this machine, in a process of its own: the coordinator loads no
 * TensorFlow.
 */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import {
  backendNames,
  childEnvironment,
  commandFor,
  driverTimeoutMs,
  freestGpu,
  needsGpu,
  traitsOf,
} from '@lockstep/shared';
import type { Options } from '../../options/option-table.ts';
import { workerFile } from './worker-package.ts';

/**
 * How long the check of a backend may take. CUDA's libraries have gigabytes, and may come from a
 * cold disk. Before they load, a slow driver has to list the GPUs.
 */
const defaultTimeoutMs = 60_000 + driverTimeoutMs;

export interface BackendCheck {
  readonly environment: NodeJS.ProcessEnv;
  /** The GPU to check the backend on, as `--gpu` takes it. */
  readonly gpu?: string;
  /** Whether the check trains with the backend as well, instead of only loading it. */
  readonly trains?: boolean;
  readonly timeoutMs?: number;
}

export interface BackendFinding {
  /** Why the backend does not work, in a sentence; undefined if it works. */
  readonly reason?: string;
  readonly device?: string;
  /** The version of TensorFlow, if the backend uses it. */
  readonly tensorflow?: string;
  /**
   * Identifies what the backend computes: equal on devices that compute the same bits. Only with
   * `trains`.
   */
  readonly fingerprint?: string;
}

export async function checkBackend(backend: string, check: BackendCheck): Promise<BackendFinding> {
  const { environment, gpu = '', trains = false, timeoutMs = defaultTimeoutMs } = check;
  const child = fork(
    workerFile('dist', 'bundle', 'check-backend.js'),
    [backend, gpu, ...(trains ? ['train'] : [])],
    {
      env: childEnvironment(environment),
      execArgv: [],
      stdio: 'ignore',
      timeout: timeoutMs,
      killSignal: 'SIGKILL',
    },
  );
  let answer: BackendFinding | undefined;
  // Under `node --watch`, Node reports the child's imports on the same channel.
  child.on('message', (message: { finding?: BackendFinding }) => (answer ??= message.finding));
  // 'close' follows the last message; 'exit' may come before it.
  const [code, signal] = (await once(child, 'close')) as [number | null, NodeJS.Signals | null];
  if (answer !== undefined) return answer;
  const how = child.killed
    ? `did not ${trains ? 'train' : 'load'} within ${timeoutMs / 1000} seconds`
    : `ended its check with ${signal ?? `exit code ${code}`}`;
  return {
    reason: `Backend ${backend} ${how}; '${commandFor('worker')} --backend ${backend}' shows more.`,
  };
}

/** Why a backend does not load on this machine, in a sentence; undefined if it does. */
export async function whyNot(
  backend: string,
  environment: NodeJS.ProcessEnv,
  timeoutMs?: number,
): Promise<string | undefined> {
  // It needs no library, and tries its code in a child process where that may crash.
  if (traitsOf(backend).generatesCode === true)
    return (await import('@lockstep/tensorflow')).whyNoJit();
  // The first GPU may be one that others have filled.
  const gpu = needsGpu(backend) ? await freestGpu(environment) : undefined;
  const check = { environment, ...(gpu && { gpu: gpu.uuid }), ...(timeoutMs && { timeoutMs }) };
  return (await checkBackend(backend, check)).reason;
}

/**
 * Resolves `--backend auto` for a run that is resumed or repeated, to the backend that computed it:
 * others give other last bits.
 */
export async function chooseBackend(
  { backend, spawn }: Pick<Options, 'backend' | 'spawn'>,
  known: { readonly checkpoint: string | undefined; readonly config: string | undefined },
  logLine: (sentence: string) => void,
  check: (backend: string, environment: NodeJS.ProcessEnv) => Promise<string | undefined> = whyNot,
): Promise<Options['backend']> {
  if (backend !== 'auto' || !spawn) return backend;
  const named = backendNames.find((name) => name === (known.checkpoint ?? known.config));
  if (named === undefined) return 'auto';
  // Not checked: no other backend gives the checkpoint's fingerprint, which a resumed run must
  // have.
  if (known.checkpoint !== undefined) return named;
  // Nor is the last resort of `auto`, which works wherever Node does: a check takes a process.
  if (traitsOf(named).runsEverywhere === true) return named;
  const reason = await check(named, process.env);
  if (reason === undefined) return named;
  logLine(
    `The run was started with --backend ${named}, which does not work here, so another one is chosen: ${reason}`,
  );
  return 'auto';
}
