/**
 * Benchmark `observation`: what metrics, the live page and a trace together add to the
 * coordinator's processor time.
 *
 * Watched: a trace, one page open, whose events are read, and a Prometheus that asks as often as
 * deploy/prometheus/ has it. Two equal runs train side by side, and take turns at being watched. So
 * what else the machine does meets both, and so does what makes one process a little faster than
 * another: the few hundredths that are looked for would drown in either. Their workers sleep
 * instead of computing. The first steps are not measured: in them Node compiles. Steps are counted
 * in losses.jsonl, so that counting them costs the coordinator nothing.
 */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { carrierFault, type CarrierEntry } from './carriers.ts';
import { build, serve, type Serving, temporaryDirectory } from './coordinator.ts';
import { flagsOf, forkFile } from './processes.ts';
import type { Options } from './options.ts';
import { processorSeconds } from './process-usage.ts';
import type { Report } from './report.ts';
import { type Interval, median, medianInterval } from './statistics.ts';
import { type Contestant, type Measured, type Skip, skipNotes, takeTurns } from './turns.ts';

/** Steps before measuring begins; there are fewer where few are measured, for a short look. */
const warmUpSteps = 1200;
/**
 * How often Prometheus reads each path of the coordinator, as deploy/prometheus/prometheus.yaml has
 * it.
 */
const readEveryMs = { '/metrics': 2_000, '/sd': 1_000 } as const;
/**
 * How often pages are read while Node still compiles the code that answers. The coordinator keeps
 * an answer for 250 ms.
 */
const warmUpReadEveryMs = 300;
/** Time that a live page has to open, when it is told everything once. */
const openingMs = 1_000;
const pollMs = 100;

interface Sample {
  /** Seconds of processor time that a step costs a coordinator that nobody watches. */
  readonly unwatched: number;
  readonly watched: number;
  /** What watching adds to the coordinator's processor time, as a share of it. */
  readonly added: number;
  /** Wall time from one step to the next. */
  readonly stepSeconds: number;
}

export async function observation(
  options: Options,
  logLine: (line: string) => void,
): Promise<Report> {
  const counts = options.workers ?? [4];
  await build();
  const measured: Measured<Sample>[] = [];
  const skipped: Skip[] = [];
  // Measured one after the other, since the runs of a pair go on training all the while.
  for (const workers of counts)
    for (const carrier of options.carriers) {
      const shape = {
        carrier,
        workers,
        computeMs: options.computeMs,
        steps: Math.ceil(options.steps / 2),
      };
      const turns = await takeTurns([pairOfRuns(shape)], options.repeats, logLine);
      measured.push(...turns.measured);
      skipped.push(...turns.skipped);
    }
  const results = measured.map((each) => ({
    ...each,
    unit: 's of processor time a step',
    interval: medianInterval(each.samples.map(({ added }) => added)),
  }));
  const table = {
    caption: `Coordinator: milliseconds of processor time a step (medians), and what watching adds (median of ${options.repeats} samples, interval)`,
    columns: ['carrier', 'a step takes', 'unwatched', 'watched', 'added', 'added a second'],
    rows: results.map(({ name, workers, samples, interval }) => {
      const milliseconds = (of: (sample: Sample) => number): string =>
        (1000 * median(samples.map(of))).toFixed(1);
      const perSecond = milliseconds(
        ({ unwatched, added, stepSeconds }) => (unwatched * added) / stepSeconds,
      );
      const figures = [
        milliseconds((sample) => sample.stepSeconds),
        milliseconds((sample) => sample.unwatched),
        milliseconds((sample) => sample.watched),
      ];
      return [`${name}, ${workers} workers`, ...figures, percents(interval), `${perSecond} ms`];
    }),
  };
  const title = `Metrics (a scrape every ${readEveryMs['/metrics'] / 1000} s), one live page and a trace together: what they add to the coordinator's processor time, user and system, over ${options.steps} steps of the recipe gan. A phase takes each worker ${options.computeMs} ms.`;
  const method =
    'The interval is that of the sign test for the median: between two of the ordered values, without assumptions about their distribution, at 95 % or more. Fewer than six samples have none.';
  return {
    name: 'observation',
    title,
    tables: [table],
    notes: [method, ...skipNotes(skipped)],
    results,
  };
}

interface Shape {
  readonly carrier: CarrierEntry;
  readonly workers: number;
  readonly computeMs: number;
  /** Number of steps for which each of the two runs is watched in a sample. */
  readonly steps: number;
}

function pairOfRuns(shape: Shape): Contestant<Sample> {
  const { carrier, workers, steps } = shape;
  let runs: readonly WatchedRun[] = [];
  const usages = (): Promise<Usage[]> => Promise.all(runs.map((run) => run.usage()));
  const passed = async (from: readonly Usage[], wanted: number): Promise<Usage[]> => {
    for (;;) {
      const now = await usages();
      if (now.every((usage, index) => usage.steps - from[index]!.steps >= wanted)) return now;
      await sleep(pollMs);
    }
  };
  /**
   * Watches one of the two runs, and measures the processor time of both coordinators meanwhile.
   */
  const watch = async (index: number) => {
    runs[index]!.watch(readEveryMs);
    await sleep(openingMs);
    const from = await usages();
    const startMs = performance.now();
    const to = await passed(from, steps);
    const seconds = (performance.now() - startMs) / 1000;
    runs[index]!.unwatch();
    const done = to.map((usage, run) => usage.steps - from[run]!.steps);
    const [first, second] = to.map(
      (usage, run) => (usage.seconds - from[run]!.seconds) / done[run]!,
    ) as [number, number];
    const [watched, unwatched] = index === 0 ? [first, second] : [second, first];
    return { watched, unwatched, stepSeconds: (2 * seconds) / (done[0]! + done[1]!) };
  };
  return {
    name: carrier.name,
    workers,
    async burnIn() {
      const fault = carrierFault(carrier);
      if (fault !== undefined) return fault;
      runs = await Promise.all([startRun(shape), startRun(shape)]);
      for (const run of runs)
        run.watch({ '/metrics': warmUpReadEveryMs, '/sd': warmUpReadEveryMs });
      await passed(
        runs.map(() => ({ steps: 0, seconds: 0 })),
        Math.min(warmUpSteps, 4 * steps),
      );
      for (const run of runs) run.unwatch();
      return undefined;
    },
    async measure() {
      const halves = [await watch(0), await watch(1)] as const;
      const [one, other] = halves.map(({ watched, unwatched }) => watched / unwatched) as [
        number,
        number,
      ];
      const mean = (of: (half: (typeof halves)[number]) => number): number =>
        (of(halves[0]) + of(halves[1])) / 2;
      return {
        unwatched: mean((half) => half.unwatched),
        watched: mean((half) => half.watched),
        // A process that is a little slower than the other raises one ratio and lowers the other as
        // much: the geometric mean cancels it.
        added: Math.sqrt(one * other) - 1,
        stepSeconds: mean((half) => half.stepSeconds),
      };
    },
    end: async () => void (await Promise.all(runs.map((run) => run.stop()))),
  };
}

interface Usage {
  readonly steps: number;
  readonly seconds: number;
}

type WatchedRun = Awaited<ReturnType<typeof startRun>>;

async function startRun({ carrier, workers, computeMs }: Shape) {
  const directory = await temporaryDirectory();
  // One sample a shard: TF.js computes the first gradient of a sleeping worker.
  const flags = flagsOf({
    recipe: 'gan',
    workers,
    shards: workers,
    'batch-size': workers,
    steps: 1_000_000,
    carrier: carrier.choice,
  });
  const serving = await serve([...flags, '--trace'], carrier.bind(directory.path), directory.path, {
    node: ['--import', new URL('switched-trace.mjs', import.meta.url).href],
  });
  const switchTrace = (): boolean => process.kill(serving.pid, 'SIGURG');
  switchTrace();
  const sleepers = Array.from({ length: workers }, (_, index) =>
    forkFile('sleep-worker.ts', [serving.endpoint, `sleeper-${index}`, String(computeMs)]),
  );
  let observer: ReturnType<typeof observe> | undefined;
  return {
    async usage(): Promise<Usage> {
      const lines = await readFile(join(directory.path, 'run', 'losses.jsonl'), 'latin1').catch(
        () => '',
      );
      const seconds = await processorSeconds([serving.pid]);
      serving.check();
      if (seconds === undefined)
        throw new Error('processor time is read from /proc, which is not here');
      return { steps: lines.split('\n').length - 1, seconds };
    },
    watch(everyMs: Readonly<Record<string, number>>): void {
      switchTrace();
      observer = observe(serving, everyMs);
    },
    /** Ends watching. Throws if an answer of the coordinator failed meanwhile. */
    unwatch(): void {
      switchTrace();
      observer?.end();
      observer?.check();
    },
    async stop(): Promise<void> {
      observer?.end();
      await serving.stop();
      await Promise.all(sleepers.map((sleeper) => sleeper.end()));
      await directory.remove();
    },
  };
}

/** Reads a coordinator's pages as a Prometheus and a browser with the live page do. */
function observe(
  { url }: Serving,
  everyMs: Readonly<Record<string, number>>,
): { end(): void; check(): void } {
  const abort = new AbortController();
  let fault: unknown;
  const failed = (error: unknown): void => void (abort.signal.aborted || (fault ??= error));
  const read = async (path: string): Promise<void> => {
    const response = await fetch(`${url}${path}`, { signal: abort.signal });
    if (!response.ok) throw new Error(`${path} was answered with ${response.status}`);
    for await (const _ of response.body!);
  };
  // A Prometheus goes on reading after an answer that failed, too.
  let failures = 0;
  const ask = (path: string): void =>
    void read(path).then(
      () => (failures = 0),
      (error: unknown) => (failures += 1) > 1 && failed(error),
    );
  read('/events').catch(failed);
  const timers = new Map<string, NodeJS.Timeout>();
  // Reads at the multiples of the page's period, whenever watching began: or a rare one would never
  // happen in a short time.
  const wait = (path: string, ms: number): void => {
    const askAndWait = (): void => {
      ask(path);
      wait(path, ms);
    };
    timers.set(path, setTimeout(askAndWait, ms - (performance.now() % ms)));
  };
  for (const [path, ms] of Object.entries(everyMs)) wait(path, ms);
  return {
    end() {
      timers.forEach((timer) => clearTimeout(timer));
      abort.abort();
    },
    check() {
      if (fault !== undefined) throw fault;
    },
  };
}

function percents({ median: middle, low, high }: Interval): string {
  const text = (share: number): string => `${(share * 100).toFixed(1)} %`;
  return low === undefined || high === undefined
    ? text(middle)
    : `${text(middle)} (${text(low)} to ${text(high)})`;
}
