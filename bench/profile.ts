/**
 * Benchmark `profile`: where a step of training goes, by the spans of a run's trace
 * (docs/guides/monitoring.md).
 */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { bins, build, quiet, temporaryDirectory } from './coordinator.ts';
import { backendArgs, type BackendChoice, type Options } from './options.ts';
import { flagsOf, run } from './processes.ts';
import type { Report } from './report.ts';
import { flagsFor, type SubjectName } from './subjects.ts';

const batchPerWorker = 128;
/** Number of steps that the run trains, all of them in its trace. */
const tracedSteps = 100;
/** Number of first steps that are left out, since Node compiles in them. */
const burnInSteps = 40;

/**
 * Parts of a step as the table names them, each with its span's name in the trace: the
 * coordinator's, then the workers'.
 */
const parts = [
  ['a step', 'step'],
  ['a worker computes', 'compute'],
  ['a worker takes over weights', 'weights'],
  ['a worker packs its answer', 'send'],
  ['a worker waits', 'wait'],
  ['orders travel', 'WORK'],
  ['answers travel', 'RESULT'],
  ['the coordinator adds gradients', 'reduce'],
  ['the coordinator updates weights', 'apply'],
  ['the coordinator deals shards', 'assign'],
] as const;

interface Span {
  readonly ph: string;
  readonly name: string;
  readonly pid: number;
  /** When the span began, in microseconds, as `dur` is. */
  readonly ts: number;
  readonly dur: number;
}

export async function profile(options: Options, logLine: (line: string) => void): Promise<Report> {
  await build();
  const runs = (options.workers ?? [1, 2]).flatMap((workers) =>
    options.backends.map((backend) => ({ workers, backend })),
  );
  const columns: { readonly title: string; readonly milliseconds: readonly number[] }[] = [];
  for (const { workers, backend } of runs) {
    const title = `${backend}, ${workers}`;
    logLine(title);
    columns.push({
      title,
      milliseconds: partsOf(await spansOf(options.recipe, backend, workers), workers),
    });
  }
  return {
    name: 'profile',
    title: `Where a step of ${options.recipe} goes, with ${batchPerWorker} images a worker. What is under way at the same time counts in each row.`,
    tables: [
      {
        caption: 'Milliseconds a step, by backend and number of workers',
        columns: ['', ...columns.map(({ title }) => title)],
        rows: parts.map(([what], index) => [
          what,
          ...columns.map(({ milliseconds }) => milliseconds[index]!.toFixed(1)),
        ]),
      },
    ],
    notes: [],
    results: columns,
  };
}

async function spansOf(
  recipe: SubjectName,
  backend: BackendChoice,
  workers: number,
): Promise<readonly Span[]> {
  const { path, remove } = await temporaryDirectory();
  try {
    const directory = join(path, 'run');
    const flags = flagsOf({
      ...(await flagsFor(recipe)),
      workers,
      topology: 'star',
      'worker-threads': 1,
      shards: workers,
      'batch-size': batchPerWorker * workers,
      steps: tracedSteps,
    });
    const places = ['--run-dir', directory, '--bind', 'tcp://127.0.0.1:0'];
    await run(process.execPath, [
      bins.coordinator,
      '--spawn',
      '--trace',
      ...backendArgs[backend],
      ...flags,
      ...quiet,
      ...places,
    ]);
    const events = JSON.parse(
      await readFile(join(directory, 'trace.json'), 'utf8'),
    ) as readonly Span[];
    return events.filter(({ ph }) => ph === 'X');
  } finally {
    await remove();
  }
}

/**
 * Mean time of each part of a step, over the steps after the burn-in and over workers. The
 * coordinator also has spans called `wait`: for its workers.
 */
function partsOf(spans: readonly Span[], workers: number): number[] {
  const steps = spans.filter(({ name }) => name.startsWith('step')).slice(burnInSteps);
  const late = spans.filter(({ ts }) => ts >= steps[0]!.ts);
  return parts.map(([, start]) => {
    const found = late.filter(
      ({ name, pid }) => name.startsWith(start) && (start !== 'wait' || pid > 1),
    );
    const isOfWorkers = found.some(({ pid }) => pid > 1);
    return (
      found.reduce((sum, { dur }) => sum + dur, 0) /
      1000 /
      steps.length /
      (isOfWorkers ? workers : 1)
    );
  });
}
