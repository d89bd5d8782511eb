/**
 * Whole runs within the test's own process: the coordinator and its workers as their programs have
 * them, over a socket, but nothing is started, which takes ten times as long as the few steps of a
 * test. For what a run writes and computes; whatever ends, stops or starts a process needs a real
 * one (`harness.ts`).
 */
import { randomBytes } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import {
  connectToCoordinator,
  type CoordinatorClient,
  silentLogger,
  type Stop,
  systemClock,
} from '@lockstep/shared';
import { runTraining } from '../../packages/coordinator/src/session/train.ts';
import { parseCommandLine } from '../../packages/coordinator/src/options/command-line.ts';
import { createConsole } from '../../packages/coordinator/src/reporting/console.ts';
import { createLogFile } from '../../packages/coordinator/src/reporting/log-file.ts';
import { readRequest } from '../../packages/coordinator/src/planning/request.ts';
import { generatedLength } from '../../packages/coordinator/src/training/arithmetic/generation.ts';
import type { Backend } from '../../packages/tensorflow/src/backend/backend.ts';
import { backendFor } from '../../packages/tensorflow/src/backend/execution.ts';
import { withProof } from '../../packages/worker/src/backend/check-split.ts';
import { judgeSplit } from '../../packages/worker/src/compute/checks/judge-split.ts';
import { createCompute } from '../../packages/worker/src/compute/compute.ts';
import { findRecipe } from '../../packages/worker/src/compute/find-recipe.ts';
import type { Ballot } from '../../packages/worker/src/mesh/bucket-vote.ts';
import { createMesh } from '../../packages/worker/src/mesh/mesh.ts';
import { openListener } from '../../packages/worker/src/mesh/listener.ts';
import { runWorker } from '../../packages/worker/src/runtime.ts';
import { createSharing } from '../../packages/worker/src/wire/sharing.ts';
import { jit, usualBackend, wasm } from './numerics.ts';
import {
  filesOf,
  type Finished,
  type RunArguments,
  temporaryDirectory,
  withDefaults,
} from './harness.ts';
import { freePort } from './processes.ts';

interface HereArguments extends Pick<RunArguments, 'args' | 'directory'> {
  /**
   * Whether a run without `--recipe` is left to find its built-in recipe, and does not get the tiny
   * one.
   */
  readonly inherits?: boolean;
  /** What each worker computes with. Default: `jit`, or `wasm` for a run that asks for it or began on it, and on a processor without `jit`. */
  readonly backendOf?: () => Promise<Backend>;
  /** Replaces the replicas' votes on buckets, which depend on their speed. */
  readonly ballot?: Ballot;
  /** Takes the warnings of the workers' computations. */
  readonly warn?: (sentence: string) => void;
  /**
   * Saves the workers' checks at their start, which take longer than a tiny run. The workers then
   * neither refuse a recipe nor warn of it, and only such workers can resume the run.
   */
  readonly skipsFingerprint?: boolean;
  /** The workers generate zeros: every run ends with a preview, even with `--grid-every 0`. */
  readonly skipsPreviews?: boolean;
  /** Asked at the start and after each step, with the steps of this command: true stops it as Ctrl-C does. */
  readonly stopsAfter?: (steps: number) => boolean;
}

/**
 * Trains a whole run in this process and resolves once it has completed. The arguments are those of
 * `startRun` with `--spawn`, so that a test can go from one to the other.
 */
export async function trainHere(
  t: TestContext,
  { args, directory, inherits = false, stopsAfter, ...workerOptions }: HereArguments,
): Promise<Finished> {
  const scratch = await temporaryDirectory(t);
  const runDirectory = directory ?? join(scratch, 'run');
  const endpoint =
    process.platform === 'win32'
      ? `tcp://127.0.0.1:${await freePort()}`
      : `ipc://${join(scratch, 'socket')}`;
  const own = args.filter(
    (argument, index) =>
      argument !== '--spawn' && argument !== '--backend' && args[index - 1] !== '--backend',
  );
  const backend =
    args.findLast((_, index) => args[index - 1] === '--backend') ??
    (await formerBackend(runDirectory));
  const locationFlags = ['--run-dir', runDirectory, '--bind', endpoint, '--metrics-port', '0'];
  const commandLine = await parseCommandLine([
    ...(inherits ? own : withDefaults(own)),
    ...locationFlags,
  ]);
  const request = await readRequest(commandLine);
  const resolved = { ...request.options, spawn: false };
  const logFile = createLogFile();
  let output = '';
  const ignore = (): void => {};
  const stream = {
    isTTY: false,
    write: (text: string) => void (output += text),
    on: ignore,
    off: ignore,
  };
  const console = createConsole(resolved.logLevel, logFile, stream);
  let endWorkers: (stop: Stop) => void = ignore;
  const over = new Promise<Stop>((resolve) => (endWorkers = resolve));
  const names = Array.from({ length: resolved.workers ?? 1 }, (_, index) => `local-${index}`);
  const computing = Promise.all(
    names.map((name) =>
      work(
        name,
        { backendOf: (backend ?? usualBackend()) === 'wasm' ? wasm : jit, ...workerOptions },
        endpoint,
        /[./]/.test(resolved.recipe ?? '') ? resolved.recipe : undefined,
        over,
      ),
    ),
  );
  let interrupt = ignore;
  const stop = new Promise<Stop>((resolve) => (interrupt = () => resolve({ reason: 'Ctrl-C' })));
  let steps = 0;
  const onStep = (): void => {
    if (stopsAfter?.(steps++) === true) interrupt();
  };
  const startProgress: typeof console.startProgress = (...given) => {
    onStep();
    return console.startProgress(...given);
  };
  const program = { logFile, ...console, stop, ...(stopsAfter && { startProgress, onStep }) };
  const training = runTraining({ ...request, options: resolved }, program);
  // A worker that fails stops the run, which would wait for another, and keep the process alive.
  const failures: unknown[] = [];
  computing.catch((error: unknown) => (failures.push(error), interrupt()));
  try {
    await training;
  } catch (error) {
    throw failures[0] ?? error;
  } finally {
    // Workers that nobody needed, since nothing was left to train or the run failed, are still
    // looking for a coordinator.
    endWorkers({ reason: 'the run is over' });
    logFile.close();
  }
  await computing;
  const files = filesOf(runDirectory);
  return { ...files, directory: runDirectory, output: () => output, completed: files.summary };
}

/** The backend on which the run in a directory began, if there is one. */
async function formerBackend(directory: string): Promise<string | undefined> {
  const text = await readFile(join(directory, 'config.json'), 'utf8').catch(() => '');
  // Tests damage this file. `about.backend` comes after the option, and is missing in old runs.
  return [...text.matchAll(/"backend": *"(\w+)"/g)].at(-1)?.[1];
}

/**
 * Trains as `trainHere` does, but without the workers' checks and with blank previews. Each takes
 * longer than the steps of a tiny run.
 */
export function trainBare(t: TestContext, options: HereArguments): Promise<Finished> {
  return trainHere(t, { skipsFingerprint: true, skipsPreviews: true, ...options });
}

/**
 * Sets the directory where this process, and those that the test starts, keep what they know of
 * data.
 */
export function cacheIn(t: TestContext, directory: string): void {
  const before = process.env['XDG_CACHE_HOME'];
  process.env['XDG_CACHE_HOME'] = directory;
  t.after(() => {
    if (before === undefined) delete process.env['XDG_CACHE_HOME'];
    else process.env['XDG_CACHE_HOME'] = before;
  });
}

/**
 * Runs a worker in this process, as `worker` does. The backend is loaded once for
 * all: to start it again ends what others have on it.
 */
async function work(
  name: string,
  { backendOf = jit, ballot, warn, skipsFingerprint, skipsPreviews }: Omit<HereArguments, 'args'>,
  endpoint: string,
  recipeFile: string | undefined,
  stopRequested: Promise<Stop>,
): Promise<void> {
  const backend = await backendOf();
  const peer = randomBytes(8).toString('hex');
  let client: CoordinatorClient;
  const { code, reason } = await runWorker({
    endpoint,
    connect: (events) => (client = connectToCoordinator(endpoint, peer, events, undefined)),
    identity: {
      peer,
      name,
      host: hostname(),
      machine: hostname(),
      pid: process.pid,
      backend: backend.name,
      device: backend.device,
      ...(backend.accelerator && { isOnGpu: true as const }),
      startedMs: performance.timeOrigin,
    },
    reconnectTimeoutMs: 600_000,
    stopTimeoutMs: 25_000,
    sharing: createSharing(),
    createCompute: async (run) => {
      const recipe = await findRecipe(run.recipe, recipeFile);
      const create = (built: typeof run) =>
        createCompute({ backend: backendFor(built, backend), recipe, run: built, warn });
      const compute = await (run.checksSplit && !skipsFingerprint
        ? withProof(run, create, () => judgeSplit(backend, run, recipeFile))
        : create(run));
      return {
        ...compute,
        ...(skipsFingerprint && { fingerprint: async () => '0'.repeat(64) }),
        ...(skipsPreviews && {
          generate: async (job) => new Float32Array(generatedLength(recipe, job)),
        }),
      };
    },
    openMesh: async () =>
      createMesh(
        await openListener(endpoint, peer, client.key() !== undefined),
        systemClock,
        ballot && { newBallot: () => ballot },
      ),
    clock: systemClock,
    log: silentLogger,
    stopRequested,
  });
  if (code !== undefined) throw new Error(`Worker ${name} ended with ${code}: ${reason}`);
}
