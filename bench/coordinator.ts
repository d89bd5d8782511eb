/**
 * Real coordinators for benchmarks: the programs as they are installed (dist/), on free ports, in a
 * temporary run directory.
 *
 * Responsible for: starting, watching and stopping one. Not responsible for: which runs are
 * compared.
 */
import { rmSync } from 'node:fs';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { errorTable } from '@lockstep/shared';
import { forkFile, kill, lastLines, type Program, root, run, start } from './processes.ts';
import { type Page, parsePage } from './prometheus.ts';

export const bins = {
  coordinator: join(root, 'packages/coordinator/bin/coordinator.js'),
  worker: join(root, 'packages/worker/bin/worker.js'),
};
const pollMs = 50;
/** How long a coordinator may take to listen, or to obey SIGTERM. */
const killAfterMs = 60_000;

/** Compiles Lockstep's packages, so that the sources as they are now are measured. */
export async function build(): Promise<void> {
  await run(process.execPath, [join(root, 'scripts/build.mjs')]);
}

const directories = new Set<string>();
process.on('exit', () =>
  directories.forEach((path) => rmSync(path, { recursive: true, force: true })),
);

/**
 * Creates a temporary directory, which is deleted when `remove` is called, or when this process
 * ends.
 */
export async function temporaryDirectory(): Promise<{ path: string; remove: () => Promise<void> }> {
  const path = await mkdtemp(join(tmpdir(), 'lockstep-bench-'));
  directories.add(path);
  const remove = async (): Promise<void> => {
    await rm(path, { recursive: true, force: true });
    directories.delete(path);
  };
  return { path, remove };
}

export interface Summary {
  readonly images: number;
  readonly imagesPerSecond: number;
  readonly backend: string;
  readonly workers: number;
  /** SHA-256 hashes of the trained weights, by network. */
  readonly weightsSha256: Readonly<Record<string, string>>;
}

export interface Trained extends Summary {
  /**
   * What went wrong with loans, and what workers remarked of the recipe, in the log's words. Such a
   * run ends with the right weights all the same.
   */
  readonly troubles: readonly string[];
  /** The metrics of the last evaluation. */
  readonly scores: Readonly<Record<string, number>>;
}

/**
 * Runs a training to its end and returns its summary. Throws with the last lines of its output when
 * it fails, or takes longer than `timeoutMs`.
 */
export async function train(
  args: readonly string[],
  timeoutMs?: number,
  bind = 'tcp://127.0.0.1:0',
  environment: Readonly<Record<string, string>> = {},
): Promise<Trained> {
  const directory = await temporaryDirectory();
  try {
    const runDirectory = join(directory.path, 'run');
    const all = [bins.coordinator, ...args, ...quiet, '--run-dir', runDirectory, '--bind', bind];
    await run(process.execPath, all, { timeoutMs, environment });
    return await readTrained(runDirectory);
  } finally {
    await directory.remove();
  }
}

/** Reads what a finished run has left. */
export async function readTrained(runDirectory: string): Promise<Trained> {
  const read = (name: string): Promise<string> => readFile(join(runDirectory, name), 'utf8');
  const events = (await read('events.jsonl'))
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as { event: string; reason: string });
  const troubles = events
    .filter(({ event }) => /^(loan|mesh|replica|recipe)-/.test(event))
    .map(({ reason }) => reason);
  const last = (await read('evaluations.jsonl').catch(() => '')).trim().split('\n').at(-1)!;
  const { metrics: scores = {} } = JSON.parse(last || '{}') as { metrics?: Trained['scores'] };
  return { ...(JSON.parse(await read('summary.json')) as Summary), troubles, scores };
}

/**
 * Flags of a coordinator that draws no images and writes no checkpoints but the last ones, which
 * come after the last measured step.
 */
export const quiet = ['--grid-every', '0', '--checkpoint-every', '0', '--metrics-port', '0'];

export interface Serving {
  readonly endpoint: string;
  /** Address of the coordinator's HTTP server, without a path. */
  readonly url: string;
  readonly pid: number;
  /** What the coordinator printed so far. */
  output(): string;
  /** Reads the coordinator's /metrics page. */
  scrape(): Promise<Page>;
  /** Asks the coordinator's /healthz, and resolves when it has answered. */
  askHealth(): Promise<void>;
  /**
   * The longest time for which the coordinator's event loop was blocked, in milliseconds of
   * processor time; undefined outside Linux.
   */
  heldMs(): Promise<number | undefined>;
  /** Throws if the coordinator has ended, with the last lines that it printed. */
  check(): void;
  /** Sends SIGTERM to the coordinator and waits for its end. */
  stop(): Promise<void>;
}

/**
 * Starts a coordinator and waits until it listens, for workers that the benchmark starts itself.
 */
export async function serve(
  args: readonly string[],
  bind: string,
  directory: string,
  {
    enter = [],
    checkpointEvery = 0,
    watchesLoop = false,
  }: {
    /** Words put before the coordinator's command, to run it on another host. */
    readonly enter?: readonly string[] | undefined;
    readonly checkpointEvery?: number;
    readonly watchesLoop?: boolean;
  } = {},
): Promise<Serving> {
  const heldFile = join(directory, 'held');
  const before =
    watchesLoop && process.platform === 'linux'
      ? ['--import', join(root, 'bench/held-loop.mjs')]
      : [];
  const places = [
    '--run-dir',
    join(directory, 'run'),
    '--bind',
    bind,
    '--checkpoint-every',
    String(checkpointEvery),
  ];
  const [file, ...all] = [
    ...enter,
    process.execPath,
    ...before,
    bins.coordinator,
    ...args,
    ...quiet,
    ...places,
  ];
  const program = start(file!, all, { environment: { LOCKSTEP_HELD_FILE: heldFile } });
  const [endpoint, metricsUrl] = await listening(program);
  const reader =
    enter.length === 0 ? undefined : forkFile<{ url: string }, string>('page-reader.ts', [], enter);
  const read = (url: string): Promise<string> =>
    reader?.ask({ url }) ?? fetch(url).then((response) => response.text());
  if (watchesLoop) await writeFile(heldFile, '0');
  return {
    endpoint,
    url: new URL(metricsUrl).origin,
    pid: program.child.pid!,
    output: () => program.stdout(),
    heldMs: () => readFile(heldFile, 'utf8').then(Number, () => undefined),
    askHealth: async () => void (await read(new URL('/healthz', metricsUrl).href)),
    scrape: async () => parsePage(await read(metricsUrl)),
    check: () => failIfEnded(program),
    stop: async () => {
      await reader?.end();
      program.child.kill('SIGTERM');
      await kill(program.child, program.ended, killAfterMs);
    },
  };
}

/** A coordinator hashes its base before it listens: 16 GB for a model of 8B. */
const startPatienceMs = 900_000;

async function listening(program: Program): Promise<[endpoint: string, metricsUrl: string]> {
  const deadlineMs = performance.now() + startPatienceMs;
  while (performance.now() < deadlineMs) {
    const match = /Listening at (\S+)\. Metrics at (\S+)/.exec(program.stdout());
    if (match !== null) return [match[1]!, match[2]!];
    failIfEnded(program);
    await sleep(pollMs);
  }
  await kill(program.child, program.ended, 0);
  throw new Error(`${program.command}\ndid not listen:\n${lastLines(program)}`);
}

function failIfEnded(program: Program): void {
  const { exitCode, signalCode } = program.child;
  if (exitCode === null && signalCode === null) return;
  throw new Error(
    `${program.command}\nended with ${exitCode ?? signalCode}:\n${lastLines(program)}`,
  );
}

/** Why a backend cannot be used on this machine, in the worker's own words; undefined if it can. */
export async function backendFault(backend: string): Promise<string | undefined> {
  const directory = await temporaryDirectory();
  const nobody = `ipc://${join(directory.path, 'nobody')}`;
  const worker = start(process.execPath, [
    bins.worker,
    '--backend',
    backend,
    '--connect',
    nobody,
    '--reconnect-timeout',
    '1',
  ]);
  const { code } = await worker.ended;
  await directory.remove();
  if (code === errorTable['coordinator-unreachable'].exitCode) return undefined;
  const sentence =
    worker
      .stderr()
      .trim()
      .split('\n')
      .at(-1)
      ?.replace(/^worker: /, '') ?? '';
  if (code === errorTable['backend-unavailable'].exitCode) return sentence;
  throw new Error(`${worker.command}\nended with ${code}:\n${lastLines(worker)}`);
}
