/**
 * Benchmark `large`: a real coordinator with networks of 100 MB and 1 GB, and two workers that
 * compute nothing. How long a round takes, how long the coordinator keeps /healthz waiting
 * meanwhile, without checkpoints and with them, and how much memory both take. Beside it, a round
 * of PyTorch's DistributedDataParallel.
 */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { hugePages } from '../packages/coordinator/src/machine/local-workers/worker-process.ts';
import { type CarrierEntry, carrierFault } from './carriers.ts';
import { build, serve, type Serving, temporaryDirectory } from './coordinator.ts';
import { largeRecipe } from './large-recipe.ts';
import type { Options } from './options.ts';
import { flagsOf, type Forked, forkFile, run } from './processes.ts';
import { memoryBytes } from './process-usage.ts';
import { type Page, total } from './prometheus.ts';
import { findPyTorch, peer } from './pytorch.ts';
import type { Report } from './report.ts';
import { median, spreadOf, whole, withRange } from './statistics.ts';
import { type Contestant, type Measured, type Skip, skipNotes, takeTurns } from './turns.ts';

interface Setting {
  readonly bytes: number;
  readonly carrier: CarrierEntry;
  readonly workers: number;
  readonly topology: 'star' | 'mesh';
  /** Number of measured rounds, after the first one, which is not measured. */
  readonly rounds: number;
  readonly checkpointEvery: number;
}

interface Sample {
  readonly secondsARound: number;
  readonly reduceSeconds: number;
  readonly applySeconds: number;
  /**
   * The longest time that the coordinator's /healthz took to answer; the next field has the usual
   * time.
   */
  readonly longestWaitMs: number;
  readonly usualWaitMs: number;
  /**
   * The longest time for which the coordinator's event loop was blocked, in milliseconds of
   * processor time.
   */
  readonly heldMs: number;
  readonly checkpoints: number;
  readonly coordinatorBytes: number;
  readonly workerBytes: number;
}

/** Of PyTorch, only the time of a round is known. */
type Measurement = Pick<Sample, 'secondsARound'> & Partial<Sample>;
type Row = Measured<Measurement> & Pick<Setting, 'bytes'>;

/** Words put before a worker's command: they give it the environment that `--spawn` gives. */
const spawned = ['env', ...Object.entries(hugePages).map(([name, value]) => `${name}=${value}`)];
const burnInRounds = 1;
const pollMs = 500;
/** Pause between two questions to /healthz. */
const askEveryMs = 60;
const killAfterMs = 3_600_000;

const ways = {
  star: { topology: 'star', hasCheckpoints: false },
  checkpoints: { topology: 'star', hasCheckpoints: true },
  mesh: { topology: 'mesh', hasCheckpoints: false },
} as const;

export async function large(options: Options, logLine: (line: string) => void): Promise<Report> {
  await build();
  const workers = options.workers?.[0] ?? 2;
  const sizes = [
    { bytes: 1e8, rounds: 10, checkpointEvery: 4 },
    ...(options.quick ? [] : [{ bytes: 1e9, rounds: 3, checkpointEvery: 2 }]),
  ];
  const found = await findPyTorch(options.python);
  const carriers = options.carriers.filter(
    (carrier) => carrier.name !== 'inline-ipc' && carrierFault(carrier) === undefined,
  );
  const wanted = Object.entries(ways).flatMap(([row, way]) =>
    options.rows?.includes(row) === false ? [] : [way],
  );
  const rows: Row[] = [];
  const skipped: Skip[] = [];
  for (const size of sizes) {
    const ours = carriers.flatMap((carrier) =>
      wanted.map(({ topology, hasCheckpoints }): Contestant<Measurement> => {
        const setting = {
          ...size,
          topology,
          checkpointEvery: hasCheckpoints ? size.checkpointEvery : 0,
          carrier,
          workers,
        };
        // Each measurement has a burn-in of its own.
        return {
          name: nameOf(setting),
          workers,
          burnIn: async () => undefined,
          measure: () => measure(setting),
        };
      }),
    );
    const ddp: Contestant<Measurement> = {
      name: `${sizeOf(size.bytes)}, PyTorch DDP over Gloo`,
      workers,
      burnIn: async () => (typeof found === 'string' ? found : undefined),
      measure: async () => ({
        secondsARound: await secondsWithDdp(options.python, { ...size, workers }),
      }),
    };
    const turns = await takeTurns([...ours, ddp], options.repeats, logLine);
    rows.push(...turns.measured.map((each) => ({ ...each, bytes: size.bytes })));
    skipped.push(...turns.skipped);
  }
  return reportOf(rows, workers, skipped);
}

/**
 * Seconds for a round of the same network in PyTorch's DistributedDataParallel, whose workers
 * compute nothing either.
 */
async function secondsWithDdp(
  python: string,
  { bytes, workers, rounds }: Pick<Setting, 'bytes' | 'workers' | 'rounds'>,
): Promise<number> {
  const { width, parameters } = largeRecipe(bytes);
  const output = await run(python, [
    peer('large_ddp.py'),
    ...flagsOf({ workers, width, steps: rounds }),
  ]);
  const result = JSON.parse(output.trim().split('\n').at(-1)!) as {
    secondsAStep: number;
    parameters: number;
  };
  if (result.parameters !== parameters)
    throw new Error(`the networks differ: ${result.parameters} parameters, not ${parameters}`);
  return result.secondsAStep;
}

async function measure(setting: Setting): Promise<Sample> {
  const { bytes, carrier, workers, topology, checkpointEvery } = setting;
  const directory = await temporaryDirectory();
  const { text, parameters } = largeRecipe(bytes);
  const recipe = join(directory.path, 'large.mjs');
  await writeFile(recipe, text);
  const flags = {
    recipe,
    workers,
    shards: workers,
    'batch-size': workers,
    steps: 1_000_000,
    carrier: carrier.choice,
    keep: 1,
  };
  const processes: Forked<object, object>[] = [];
  let serving: Serving | undefined;
  try {
    serving = await serve(
      // The stand-ins for workers have no keys.
      [...flagsOf({ ...flags, topology, 'worker-timeout': 600 }), '--insecure'],
      carrier.bind(directory.path),
      directory.path,
      {
        checkpointEvery,
        watchesLoop: true,
      },
    );
    for (let index = 0; index < workers; index += 1)
      processes.push(
        forkFile(
          'large-worker.ts',
          [serving.endpoint, `worker-${index}`, String(parameters)],
          spawned,
        ),
      );
    return await observe(serving, processes, setting);
  } finally {
    await Promise.all(processes.map((each) => each.end()));
    await serving?.stop();
    await directory.remove();
  }
}

async function observe(
  serving: Serving,
  workers: readonly Forked<object, object>[],
  setting: Setting,
): Promise<Sample> {
  const waits: number[] = [];
  const over = new AbortController();
  const asking = (async () => {
    while (!over.signal.aborted) {
      const startMs = performance.now();
      await serving.askHealth();
      waits.push(performance.now() - startMs);
      await sleep(askEveryMs);
    }
  })();
  try {
    const before = await scrapeAfter(serving, burnInRounds);
    const after = await scrapeAfter(serving, burnInRounds + setting.rounds);
    const rounds = total(after, roundCount) - total(before, roundCount);
    const perRound = (name: string, label?: string): number =>
      (total(after, name, label) - total(before, name, label)) / rounds;
    const part = (name: string): number =>
      perRound('lockstep_phase_time_seconds_total', `part="${name}"`);
    const memory = await Promise.all(
      [serving.pid, ...workers.map(({ pid }) => pid)].map(memoryBytes),
    );
    const sorted = waits.toSorted((a, b) => a - b);
    return {
      secondsARound: perRound('lockstep_step_duration_seconds_sum'),
      reduceSeconds: part('reduce'),
      applySeconds: part('apply'),
      longestWaitMs: sorted.at(-1)!,
      usualWaitMs: sorted[sorted.length >> 1]!,
      heldMs: (await serving.heldMs()) ?? NaN,
      checkpoints: total(after, 'lockstep_checkpoint_duration_seconds_count'),
      coordinatorBytes: memory[0]?.peak ?? NaN,
      workerBytes: Math.max(...memory.slice(1).map((each) => each?.peak ?? NaN)),
    };
  } finally {
    over.abort();
    await asking;
  }
}

const roundCount = 'lockstep_step_duration_seconds_count';

/** Reads /metrics until this many rounds are committed, and returns the first such page. */
async function scrapeAfter(serving: Serving, rounds: number): Promise<Page> {
  const deadlineMs = performance.now() + killAfterMs;
  for (;;) {
    serving.check();
    const page = await serving.scrape();
    if (total(page, roundCount) >= rounds) return page;
    if (performance.now() > deadlineMs)
      throw new Error(`no ${rounds} rounds within ${killAfterMs / 1000} s:\n${serving.output()}`);
    await sleep(pollMs);
  }
}

function reportOf(rows: readonly Row[], workers: number, skipped: readonly Skip[]): Report {
  const megabytes = (bytes: number): string => whole(bytes / 1e6);
  const seconds = (value: number): string => value.toFixed(2);
  const cell = ({ samples }: Row, field: keyof Sample, text: (value: number) => string): string =>
    samples[0]![field] === undefined ? '' : text(median(samples.map((sample) => sample[field]!)));
  return {
    name: 'large',
    title: `A round of a network of 100 MB and of 1 GB (float32, Adam), ${workers} workers that compute nothing.`,
    tables: [
      {
        caption:
          'Seconds a round, of these in the sum and in the optimizer; milliseconds until /healthz answers, and for which the event loop is held (processor time)',
        columns: [
          'network',
          'a round',
          'reduce',
          'apply',
          'longest wait',
          'median wait',
          'longest hold',
          'checkpoints',
        ],
        rows: rows.map((row) => [
          row.name,
          withRange(spreadOf(row.samples.map(({ secondsARound }) => secondsARound)), 2),
          ...(['reduceSeconds', 'applySeconds'] as const).map((field) => cell(row, field, seconds)),
          ...(['longestWaitMs', 'usualWaitMs', 'heldMs', 'checkpoints'] as const).map((field) =>
            cell(row, field, whole),
          ),
        ]),
      },
      {
        caption:
          'Peak resident memory in MB, memory that is shared counted in every process; the aim is for the coordinator',
        columns: [
          'network',
          'coordinator',
          'each worker',
          'weights, optimizer and a gradient a worker, plus 10 %',
        ],
        rows: rows
          .filter(({ samples }) => samples[0]!.workerBytes !== undefined)
          .map((row) => [
            row.name,
            cell(row, 'coordinatorBytes', megabytes),
            cell(row, 'workerBytes', megabytes),
            megabytes((3 + workers) * row.bytes * 1.1),
          ]),
      },
    ],
    notes: ['Workers compute nothing: a backend takes memory of its own.', ...skipNotes(skipped)],
    results: [...rows, ...skipped],
  };
}

function nameOf({ bytes, carrier, topology, checkpointEvery }: Setting): string {
  return `${sizeOf(bytes)}, ${carrier.name}, ${topology}${checkpointEvery === 0 ? '' : ', with checkpoints'}`;
}

function sizeOf(bytes: number): string {
  return bytes >= 1e9 ? `${bytes / 1e9} GB` : `${bytes / 1e6} MB`;
}
