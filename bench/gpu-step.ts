/**
 * Trains on a timed stand-in, and measures the wall time of a step, and what it asks of the host.
 */
import { readdir, readFile, writeFile } from 'node:fs/promises';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { type Counts, countsBetween, countsOf, standIn } from '../test/gpu/stand-in/stand-in.ts';
import { bins, serve, type Serving } from './coordinator.ts';
import { a100, type Modelled } from './gpu-prediction.ts';
import type { Options } from './options.ts';
import { mainThreadSeconds, processorSeconds } from './process-usage.ts';
import { flagsOf, kill, lastLines, type Program, start } from './processes.ts';
import { median } from './statistics.ts';

export interface Run {
  readonly flags: readonly string[];
  readonly workers: number;
  readonly topology: string;
  readonly directory: string;
  /** Of the warm-up, and of each repeat. */
  readonly steps: number;
  readonly isXla: boolean;
}

/** One step, for each worker. */
export interface StepCosts extends Counts {
  /** Wall time, on the host that is predicted. */
  readonly stepSeconds: number;
  readonly workerSeconds: number;
  readonly coordinatorSeconds: number;
  readonly mainThreadSeconds: number;
}

export interface Step {
  readonly batchSize: number;
  readonly shards: number;
  readonly way: 'star' | 'replicas';
  /** Whether `gpu-peers.ts` played all workers but one. */
  readonly isReplayed: boolean;
  /** The medians of the repeats. */
  readonly costs: StepCosts;
  /** The `stepSeconds` of each. */
  readonly repeats: readonly number[];
  readonly modelled: Modelled;
}

const killAfterMs = 900_000;
const pollMs = 250;

const fileOf = (name: string): string => fileURLToPath(new URL(name, import.meta.url));
const withSources = ['--conditions=source', '--import', 'tsx'];

export async function measureStep(run: Run, options: Options): Promise<Step> {
  const { slowdown } = options;
  const { workers, topology, directory } = run;
  const read = (name: string): Promise<string> => readFile(join(directory, 'run', name), 'utf8');
  const environment = await standIn(directory, { gpus: workers, timing: { ...a100, slowdown } });
  const isReplayed = workers > 1 && workers >= availableParallelism();
  const timeouts = { 'join-timeout': killAfterMs / 1000, 'worker-timeout': killAfterMs / 1000 };
  const coordinator = await serve(
    [
      ...run.flags,
      ...flagsOf({ workers, topology, steps: 1_000_000, ...timeouts }),
      // Replaying workers have no fingerprint and no keys, and must not be given the real one's shards.
      ...(isReplayed ? ['--allow-mixed-numerics', '--insecure'] : []),
    ],
    `ipc://${directory}/coordinator`,
    directory,
    { enter: ['env', `PATH=${environment['PATH']}`] },
  );
  const programs: Program[] = [];
  try {
    const modelled = await model(join(directory, 'run/config.json'), environment);
    const real = startWorkers(isReplayed ? 1 : workers, coordinator, run, environment);
    programs.push(...real);
    if (isReplayed) programs.push(await startPeers(real[0]!, coordinator, run, modelled));
    await usageAfter(1, coordinator, { programs, real }, directory);
    if (isReplayed)
      await yieldBackground([coordinator.pid, ...programs.map(({ child }) => child.pid!)]);
    const measured = await measureRepeats(coordinator, { programs, real }, run, options);
    const { batchSize, shards } = JSON.parse(await read('config.json')) as Step;
    const way = /"way":"(star|replicas)"/.exec(await read('events.jsonl'))![1] as Step['way'];
    return { batchSize, shards, way, isReplayed, ...measured, modelled };
  } finally {
    await Promise.all(programs.map(({ child, ended }) => kill(child, ended, 0)));
    await coordinator.stop();
  }
}

type Workers = Readonly<Record<'programs' | 'real', readonly Program[]>>;

/** Waits for the warm-up, and measures the repeats that follow. */
export async function measureRepeats(
  coordinator: Serving,
  workers: Workers,
  { steps, directory }: Pick<Run, 'steps' | 'directory'>,
  { repeats, slowdown }: Pick<Options, 'repeats' | 'slowdown'>,
): Promise<Pick<Step, 'costs' | 'repeats'>> {
  const samples: StepCosts[] = [];
  let before = await usageAfter(steps, coordinator, workers, directory);
  while (samples.length < repeats) {
    const after = await usageAfter(before.steps + steps, coordinator, workers, directory);
    samples.push(costsBetween(before, after, slowdown));
    before = after;
  }
  const names = Object.keys(samples[0]!) as (keyof StepCosts)[];
  const medians = names.map((name) => [name, median(samples.map((each) => each[name]))]);
  return {
    costs: Object.fromEntries(medians) as StepCosts,
    repeats: samples.map(({ stepSeconds }) => stepSeconds),
  };
}

function startWorkers(
  count: number,
  { endpoint: connect }: Serving,
  { directory, isXla }: Run,
  environment: Readonly<Record<string, string>>,
): Program[] {
  const dumping = `--xla_dump_to=${directory}/hlo --xla_dump_hlo_module_re=cluster`;
  return Array.from({ length: count }, (_, gpu) =>
    startTimedWorker(gpu, connect, { ...environment, ...(isXla && { XLA_FLAGS: dumping }) }),
  );
}

function startTimedWorker(gpu: number, connect: string, environment: NodeJS.ProcessEnv): Program {
  const clock = ['--import', 'tsx', '--import', fileOf('gpu-clock.ts')];
  return start(process.execPath, [...clock, bins.worker, ...flagsOf({ gpu, connect })], {
    environment,
  });
}

async function startPeers(
  { child }: Program,
  { endpoint }: Serving,
  { workers, directory }: Run,
  modelled: Modelled,
): Promise<Program> {
  const file = join(directory, 'modelled.json');
  await writeFile(file, JSON.stringify(modelled));
  const given = [endpoint, workers - 1, directory, child.pid, file].map(String);
  return start(process.execPath, [...withSources, fileOf('gpu-peers.ts'), ...given]);
}

/**
 * A host with several GPUs has spare cores for V8's compiler and collector. Here they get what is
 * idle, so that a thread that wakes never waits for them.
 */
async function yieldBackground(pids: readonly number[]): Promise<void> {
  for (const pid of pids)
    for (const thread of await readdir(`/proc/${pid}/task`)) {
      const name = await readFile(`/proc/${pid}/task/${thread}/comm`, 'utf8');
      if (Number(thread) !== pid && /^(node|V8Worker)$/m.test(name))
        await start('chrt', ['--idle', '--pid', '0', thread]).ended;
    }
}

type Usage = Awaited<ReturnType<typeof usageAfter>>;

function costsBetween(before: Usage, after: Usage, slowdown: number): StepCosts {
  const steps = after.steps - before.steps;
  const each = (name: Exclude<keyof Usage, 'counts'>): number =>
    (after[name] - before[name]) / steps;
  const counts = countsBetween(before.counts, after.counts, steps);
  return {
    ...counts,
    stepSeconds: each('wallSeconds') / slowdown,
    workerSeconds: each('workerSeconds') - counts.ownNanoseconds / 1e9,
    coordinatorSeconds: each('coordinatorSeconds'),
    mainThreadSeconds: each('mainSeconds'),
  };
}

/**
 * Waits until so many steps are done. Returns what has been used by the end of a step: of one
 * worker, the mean of all `real` ones.
 */
async function usageAfter(
  wanted: number,
  coordinator: Serving,
  { programs, real }: Workers,
  directory: string,
) {
  const deadlineMs = performance.now() + killAfterMs;
  const pids = real.map(({ child }) => child.pid!);
  // From the file: a scrape would cost the coordinator processor time, and may be 250 ms old.
  const countSteps = async (): Promise<number> =>
    (await readFile(join(directory, 'run/losses.jsonl'), 'utf8').catch(() => '')).split('\n')
      .length - 1;
  while ((await countSteps()) < wanted) {
    coordinator.check();
    const ended = programs.find(
      ({ child }) => child.exitCode !== null || child.signalCode !== null,
    );
    if (ended !== undefined || performance.now() > deadlineMs)
      throw new Error(`A worker does not train:\n${lastLines(ended ?? real[0]!)}`);
    await sleep(pollMs);
  }
  // At the same place in a step each time: a large model has few steps in a repeat.
  const earlier = await countSteps();
  let steps = earlier;
  while (steps === earlier && performance.now() < deadlineMs) {
    await sleep(1);
    steps = await countSteps();
  }
  const wallSeconds = performance.now() / 1000;
  const counts: Counts = countsOf(directory, pids[0]!);
  const [workerSeconds, coordinatorSeconds] = await Promise.all([
    processorSeconds(pids),
    processorSeconds([coordinator.pid]),
  ]);
  return {
    steps,
    wallSeconds,
    counts,
    workerSeconds: workerSeconds! / pids.length,
    coordinatorSeconds: coordinatorSeconds!,
    mainSeconds: (await mainThreadSeconds(coordinator.pid))!,
  };
}

async function model(
  config: string,
  environment: Readonly<Record<string, string>>,
): Promise<Modelled> {
  const program = start(process.execPath, [...withSources, fileOf('gpu-model.ts'), config], {
    environment,
  });
  if ((await program.ended).code !== 0)
    throw new Error(`The model of the GPU failed:\n${lastLines(program)}`);
  return JSON.parse(program.stdout()) as Modelled;
}
