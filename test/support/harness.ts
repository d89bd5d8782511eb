/**
 * Real coordinators and workers for end-to-end tests: started on free ports in a temporary place,
 * watched, and always cleaned up.
 *
 * Waits are for conditions, never for times. When a test fails, the commands and the last lines of
 * every process are printed.
 */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, dirname, isAbsolute, join } from 'node:path';
import type { TestContext } from 'node:test';
import { fileURLToPath } from 'node:url';
import { fewDigits } from './few-digits.ts';

export const root = dirname(dirname(dirname(fileURLToPath(import.meta.url))));
export const tinyRecipe = join(root, 'test/fixtures/tiny-gan.mjs');
/**
 * Environment variable with a number of milliseconds by which each shard of the tiny recipe
 * takes longer, in each of its two phases.
 */
export const pauseVariable = 'TEST_SHARD_PAUSE_MS';
/**
 * Environment variable that makes a process hang once it has come to so many shards of the tiny
 * recipe: its code, not its connection.
 */
export const hangVariable = 'TEST_HANG_AT_SHARD';
/**
 * Flags of a run that only has to go on while something else happens. It pauses, to leave the cores
 * to others.
 */
export const endless = ['--steps', '100000'];
/** Paths of the programs that `npx coordinator` and `npx worker` run. */
export const bins = {
  coordinator: join(root, 'packages/coordinator/bin/coordinator.js'),
  worker: join(root, 'packages/worker/bin/worker.js'),
};
/**
 * Why tests that stop or suspend a process are skipped, for their `skip` option; false but on
 * Windows.
 */
export const needsSignals = process.platform === 'win32' && 'needs signals';
/** Longest time for any wait: generous, since the machine may be busy. */
const defaultTimeoutMs = 90_000;
const pollMs = 20;
/** The flags of scripts/test.mjs with which Node wastes less time on optimizing a short program. */
const optimizingLater = process.execArgv.filter((flag) => flag.startsWith('--invocation-count-'));

export interface Exit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

export interface Program {
  readonly command: string;
  readonly child: ChildProcess;
  /** What the program printed so far to standard output and error, as it came. */
  output(): string;
  readonly exited: Promise<Exit>;
}

export interface Summary {
  readonly runId: string;
  readonly recipe: string;
  readonly steps: number;
  readonly images: number;
  readonly seconds: number | null;
  readonly imagesPerSecond: number | null;
  readonly workers: number | null;
  readonly weightsSha256: Readonly<Record<string, string>>;
  readonly stateSha256?: Readonly<Record<string, string>>;
  readonly averageSha256?: Readonly<Record<string, string>>;
}

export type Line = Readonly<Record<string, unknown>>;

/** Reads the files that a run leaves in its directory. */
export interface RunFiles {
  events(): Promise<Line[]>;
  losses(): Promise<Line[]>;
  evaluations(): Promise<Line[]>;
  summary(): Promise<Summary>;
}

export interface Finished extends RunFiles {
  readonly directory: string;
  /** What the coordinator printed so far. */
  output(): string;
  /**
   * Waits until the run has ended with exit code 0, and returns its summary. Fails with the output
   * at any other code.
   */
  completed(): Promise<Summary>;
}

export interface Run extends Program, Finished {
  /** The address at which the coordinator listens for workers, once it does. */
  endpoint(): Promise<string>;
  metricsUrl(): Promise<string>;
}

/**
 * Starts a coordinator or a worker. It is killed after the test, and its output printed if the test
 * failed.
 */
export function start(
  t: TestContext,
  program: keyof typeof bins,
  args: readonly string[],
  environment: NodeJS.ProcessEnv = {},
  cwd: string = root,
): Program {
  return launch(t, [process.execPath, bins[program], ...withoutOverridden(args)], environment, cwd);
}

/**
 * Drops each `--flag VALUE` that a later one overrides. Tests replace common flags in this way, and
 * the programs would warn of it.
 */
function withoutOverridden(args: readonly string[]): string[] {
  const isOverridden = (index: number): boolean =>
    /^--(?!set$)\w/.test(args[index] ?? '') &&
    args[index + 1]?.startsWith('--') === false &&
    args.includes(args[index]!, index + 2);
  return args.filter((_, index) => !isOverridden(index) && !isOverridden(index - 1));
}

/** Starts any command, as `start` does, for tests that start a program in a way of their own. */
export function launch(
  t: TestContext,
  [file, ...args]: readonly [string, ...string[]],
  environment: NodeJS.ProcessEnv = {},
  cwd: string = root,
): Program {
  const command = [basename(file), ...args].join(' ');
  const child = spawn(file, file === process.execPath ? [...optimizingLater, ...args] : args, {
    cwd,
    env: { ...process.env, ...environment },
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  let output = '';
  for (const stream of [child.stdout, child.stderr])
    stream.setEncoding('utf8').on('data', (text: string) => (output += text));
  const exited = new Promise<Exit>((resolve) =>
    child.once('close', (code, signal) => resolve({ code, signal })),
  );
  afterwards(t, async () => {
    child.kill('SIGKILL');
    await exited;
    // `passed` is newer than the types of Node 20, not than Node 20.
    if ((t as { passed?: boolean }).passed === false)
      console.error(`--- ${command}\n${output.split('\n').slice(-50).join('\n')}`);
  });
  return { command, child, output: () => output, exited };
}

export async function temporaryDirectory(t: TestContext): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), 'lockstep-test-'));
  // What a killed coordinator had spawned may live on for a moment, and write.
  afterwards(t, () => rm(directory, { recursive: true, force: true, maxRetries: 10 }));
  return directory;
}

const cleanUps = new WeakMap<TestContext, (() => Promise<void>)[]>();

/**
 * Registers a function that cleans up after the test. The last one runs first: a program ends
 * before its directory goes. node:test begins with the first, and leaves out the others if one
 * fails: a program that lives on keeps its test file from ending.
 */
export function afterwards(t: TestContext, cleanUp: () => Promise<void>): void {
  const earlier = cleanUps.get(t);
  if (earlier !== undefined) return void earlier.push(cleanUp);
  const all = [cleanUp];
  cleanUps.set(t, all);
  t.after(async () => {
    for (const each of all.toReversed()) await each();
  });
}

export interface RunArguments {
  readonly args: readonly string[];
  readonly directory?: string;
  readonly bind?: string;
  /** Longest time that the run may take to complete. */
  readonly timeoutMs?: number;
  readonly environment?: NodeJS.ProcessEnv;
  /** Words put before the coordinator's command, to run it elsewhere (`hosts.ts`). */
  readonly enter?: readonly string[];
  /** The coordinator of another release. */
  readonly bin?: string;
}

/** Starts a coordinator, with `args` as `withDefaults` completes them. */
export async function startRun(t: TestContext, options: RunArguments): Promise<Run> {
  const {
    args,
    directory,
    bind = 'tcp://127.0.0.1:0',
    timeoutMs = defaultTimeoutMs,
    environment,
    enter = [],
    bin = bins.coordinator,
  } = options;
  const runDirectory = directory ?? join(await temporaryDirectory(t), 'run');
  const metrics = args.includes('--metrics-port') ? [] : ['--metrics-port', '0'];
  const locationFlags = ['--run-dir', runDirectory, '--bind', bind, ...metrics];
  const command = [
    ...enter,
    process.execPath,
    bin,
    ...withoutOverridden([...withDefaults(args), ...locationFlags]),
  ] as [string, ...string[]];
  const program = launch(t, command, { ...paceOf(command.join(' ')), ...environment });
  const matched = async (pattern: RegExp): Promise<string> =>
    (await eventually(program, `output like ${pattern}`, () => pattern.exec(program.output())))[1]!;
  const files = filesOf(runDirectory);
  return {
    ...program,
    ...files,
    directory: runDirectory,
    endpoint: () => matched(/Listening at (\S+)\./),
    metricsUrl: () => matched(/Metrics at (\S+)\/metrics/),
    completed: async () => {
      const { code, signal } = await within(
        program,
        'the end of the run',
        program.exited,
        timeoutMs,
      );
      assert.equal(code, 0, `exit ${code ?? signal} of: ${program.command}\n${lastLines(program)}`);
      return files.summary();
    },
  };
}

function paceOf(command: string): NodeJS.ProcessEnv {
  return command.includes(endless.join(' ')) ? { [pauseVariable]: '10' } : {};
}

/**
 * Completes the flags of a new run. Without `--recipe` it trains the tiny one. Without `--data`, a
 * recipe file gets a few digits, and a built-in recipe all of MNIST, as it does for users.
 */
export function withDefaults(args: readonly string[]): readonly string[] {
  if (args.includes('--resume') || args.includes('--config')) return args;
  if (!args.includes('--recipe')) return withDefaults([...args, '--recipe', tinyRecipe]);
  const isFile = isAbsolute(args[args.lastIndexOf('--recipe') + 1]!);
  return isFile && !args.includes('--data') ? [...args, ...fewDigits] : args;
}

export function filesOf(runDirectory: string): RunFiles {
  const lines = async (name: string): Promise<Line[]> =>
    parseLines(await readFile(join(runDirectory, name), 'utf8').catch(() => ''));
  return {
    events: () => lines('events.jsonl'),
    losses: () => lines('losses.jsonl'),
    evaluations: () => lines('evaluations.jsonl'),
    summary: async () =>
      JSON.parse(await readFile(join(runDirectory, 'summary.json'), 'utf8')) as Summary,
  };
}

/** Starts a worker on `jit` for a run with the tiny recipe. `enter` as for `startRun`. */
export async function startWorker(
  t: TestContext,
  run: Run,
  args: readonly string[] = [],
  enter: readonly string[] = [],
): Promise<Program> {
  const recipe = args.includes('--recipe') ? [] : ['--recipe', tinyRecipe];
  const connect = args.includes('--connect') ? [] : ['--connect', await run.endpoint()];
  const all = withoutOverridden([...connect, '--backend', 'jit', ...recipe, ...args]);
  return launch(
    t,
    [...enter, process.execPath, bins.worker, ...all] as [string, ...string[]],
    paceOf(run.command),
  );
}

/**
 * Starts a program that is expected to refuse to run, and resolves with its exit code and output.
 */
export async function refusal(
  t: TestContext,
  program: keyof typeof bins,
  args: readonly string[],
  environment?: NodeJS.ProcessEnv,
): Promise<{ code: number | null; output: string }> {
  const started = start(t, program, args, environment);
  const { code } = await within(started, 'its exit', started.exited);
  return { code, output: started.output() };
}

/** Waits until `probe` yields something, or fails with what the process said. */
export async function eventually<T>(
  program: Program,
  what: string,
  probe: () => T | undefined | null | false | Promise<T | undefined | null | false>,
  timeoutMs = defaultTimeoutMs,
): Promise<T> {
  const deadline = performance.now() + timeoutMs;
  for (;;) {
    const found = await probe();
    if (found !== undefined && found !== null && found !== false) return found;
    const gone = program.child.exitCode !== null || program.child.signalCode !== null;
    if (gone || performance.now() > deadline) {
      // Node may report the exit of a process before it has read the last output.
      if (gone) await within(program, `${what}, or the last output`, program.exited, timeoutMs);
      const last = await probe();
      if (last !== undefined && last !== null && last !== false) return last;
      throw new Error(`No ${what} from: ${program.command}\n${lastLines(program)}`);
    }
    await new Promise((resolve) => setTimeout(resolve, pollMs));
  }
}

export async function within<T>(
  program: Program,
  what: string,
  promise: Promise<T>,
  timeoutMs = defaultTimeoutMs,
): Promise<T> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(
      () =>
        reject(
          new Error(`Timed out waiting for ${what} of: ${program.command}\n${lastLines(program)}`),
        ),
      timeoutMs,
    );
  });
  return Promise.race([promise, late]).finally(() => clearTimeout(timer));
}

/**
 * Asks a program to stop, and checks its exit code. Windows has no signal for that, and kills it.
 */
export async function stopWith(
  program: Program,
  signal: 'SIGINT' | 'SIGTERM',
  expectedCode: number,
): Promise<void> {
  program.child.kill(signal);
  const { code } = await within(program, 'its end', program.exited);
  if (!needsSignals) assert.equal(code, expectedCode);
}

export function lastLines(program: Program): string {
  return program.output().split('\n').slice(-50).join('\n');
}

/** Parses JSON lines; a last line still being written is left out. */
function parseLines(text: string): Line[] {
  return text
    .split('\n')
    .slice(0, -1)
    .map((line) => JSON.parse(line) as Line);
}
