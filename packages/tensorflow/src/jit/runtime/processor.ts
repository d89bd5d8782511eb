/** Finds out whether this machine can run generated code, and in which instruction sets. */
import { spawnSync } from 'node:child_process';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import {
  type InstructionSet,
  readFeatures,
  type Target,
  targets,
  writeFeatureProbe,
} from '@lockstep/compiler';
import { type ErrorCode, LockstepError, system } from '@lockstep/shared';
import { mapCode } from './memory.ts';
import { loadSystemCalls, type SystemCalls } from './system-calls.ts';

export interface Processor {
  readonly calls: SystemCalls;
  readonly instructionSet: InstructionSet;
  readonly target: Target;
}

export const instructionSetNames: Readonly<Record<InstructionSet, string>> = {
  avx512: 'AVX-512',
  avx2: 'AVX2',
  neon: 'NEON',
};

/** `avx2` keeps a processor from using AVX-512. No bit depends on it. */
const limitVariable = 'LOCKSTEP_MAX_CPU_ISA';

function refuse(reason: string): never {
  throw new LockstepError('backend-unavailable', `Backend jit: ${reason}.`);
}

export const refuseExecutableMemory = (): never =>
  refuse('this system forbids a program to run code that it has generated');

let fastest: Processor | undefined;

/** The fastest way in which this machine runs generated code. Throws `backend-unavailable` if there is none. */
export function findProcessor(): Processor {
  if (fastest === undefined && !system.runsGeneratedCode) tryInChildProcess();
  return (fastest ??= findProcessors()[0]!);
}

/** Why the backend `jit` does not work on this machine, in a sentence. Undefined if it does. */
export function whyNoJit(): string | undefined {
  try {
    return void findProcessor();
  } catch (error) {
    if (error instanceof LockstepError && error.code === 'backend-unavailable')
      return error.message;
    throw error;
  }
}

let canRun: boolean | undefined;
export const hasJit = (): boolean => (canRun ??= whyNoJit() === undefined);

const trialTimeoutMs = 60_000;

function tryInChildProcess(): void {
  const manifest = createRequire(import.meta.url).resolve('@lockstep/tensorflow/package.json');
  const { status, signal, stdout } = spawnSync(
    process.execPath,
    [join(dirname(manifest), 'dist', 'bundle', 'trial.js')],
    { env: { ...process.env, NODE_OPTIONS: undefined }, encoding: 'utf8', timeout: trialTimeoutMs },
  );
  // `stdout` is null if the process did not start.
  const [, code, message] = /^(usage|backend-unavailable): (.+)$/m.exec(stdout ?? '') ?? [];
  if (message !== undefined) throw new LockstepError(code as ErrorCode, message);
  if (status !== 0)
    refuse(
      `a trial of generated code failed on ${system.name} (${signal ?? `exit code ${status}`})`,
    );
}

/** The ways in which this machine can run generated code, from the fastest on. Throws `backend-unavailable` if there is none. */
export function findProcessors(environment: NodeJS.ProcessEnv = process.env): Processor[] {
  const calls =
    loadSystemCalls() ?? refuse('the package koffi cannot call the functions of this system');
  const limit = environment[limitVariable]?.toLowerCase() || 'avx512';
  if (limit !== 'avx2' && limit !== 'avx512')
    throw new LockstepError('usage', `${limitVariable} must be avx2 or avx512, not '${limit}'.`);
  return findInstructionSets(calls)
    .filter((name) => name !== 'avx512' || limit === name)
    .map((instructionSet) => ({
      calls,
      instructionSet,
      target: targets[instructionSet](system.api),
    }));
}

function findInstructionSets(calls: SystemCalls): InstructionSet[] {
  if (process.arch === 'arm64') return ['neon'];
  if (process.arch !== 'x64')
    refuse(`it generates code for x64 and arm64, and this processor is ${process.arch}`);
  const code = mapCode(calls, writeFeatureProbe(system.api)) ?? refuseExecutableMemory();
  const words = new Int32Array(new ArrayBuffer(16));
  calls.functionAt(code.address)(calls.addressOf(words));
  code.release();
  const { avx2, avx512 } = readFeatures(words);
  if (!avx2) refuse(`this processor lacks AVX2 or FMA. ${system.hiddenAvx2}`);
  return avx512 ? ['avx512', 'avx2'] : ['avx2'];
}
