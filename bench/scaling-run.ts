/**
 * One measurement of `links` or `stragglers`: a real coordinator, N workers that sleep, and what
 * the coordinator's metrics say meanwhile.
 *
 * The coordinator trains without end; its /metrics page is read once the burn-in is over and again
 * some steps later, and the difference is what counts. Processor time comes from /proc.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { WireFormat } from '@lockstep/shared';
import type { CarrierEntry } from './carriers.ts';
import type { Hosts } from '../test/support/hosts.ts';
import { type Serving, serve, temporaryDirectory } from './coordinator.ts';
import { flagsOf, forkFile } from './processes.ts';
import { childOf, processorSeconds } from './process-usage.ts';
import { type Page, total } from './prometheus.ts';

export interface WorkerProcess {
  readonly pid: number;
  end(): Promise<void>;
}

export interface ScalingSetting {
  readonly carrier: CarrierEntry;
  readonly workers: number;
  readonly shards: number;
  /** How long a worker sleeps for each shard and phase, instead of computing. */
  readonly sleepMs: number;
  /** How many times longer than the others the last worker sleeps. */
  readonly slowness?: number;
  /** Disturbs the last worker from the end of the burn-in on; returns what ends that. */
  readonly disturb?: (pid: number) => () => void;
  /**
   * Hosts to measure on: the coordinator on the first, and a worker on each of the others. Default:
   * all on this machine.
   */
  readonly network?: Hosts;
  readonly topology?: 'star' | 'mesh';
  readonly wire?: WireFormat;
  /** The workers' program, which takes the arguments of the default, `sleep-worker.ts`. */
  readonly program?: string;
  /** Real training, in place of workers that sleep: the run's flags, and how to start a worker. */
  readonly training?: {
    readonly flags: (directory: string) => Promise<Readonly<Record<string, string | number>>>;
    readonly startWorker: (endpoint: string, index: number) => WorkerProcess;
  };
  readonly burnInSteps: number;
  /** Fewest steps to measure; measuring also lasts at least `minimumSeconds`. */
  readonly steps: number;
  readonly minimumSeconds: number;
}

/** Figures of one measurement: per step and in milliseconds. */
export interface ScalingSample {
  /** Whether a worker has been quarantined, so that the others went on without it. */
  readonly hasQuarantine: boolean;
  readonly step: number;
  readonly coordinatorProcessor: number;
  /** Processor time of all workers together: on this machine they share its cores. */
  readonly workersProcessor: number | undefined;
}

/**
 * Pause between two readings of /metrics, each of which costs the coordinator some milliseconds
 * itself.
 */
const pollMs = 500;
/** How long a run may go without a commit or a new worker before it counts as broken. */
const killAfterMs = 120_000;

export async function measureScaling(setting: ScalingSetting): Promise<ScalingSample> {
  const {
    carrier,
    workers,
    shards,
    sleepMs,
    network,
    topology = 'star',
    wire = 'float32',
    program = 'sleep-worker.ts',
  } = setting;
  const directory = await temporaryDirectory();
  // One sample per shard: a worker that sleeps must cost next to nothing, since all of them share
  // this machine.
  const run = {
    recipe: 'gan-seed',
    workers,
    shards,
    'batch-size': shards,
    steps: 1_000_000,
    ...(await setting.training?.flags(directory.path)),
  };
  const flags = flagsOf({ ...run, topology, wire, carrier: carrier.choice, 'log-level': 'info' });
  // The stand-ins for workers have no keys.
  const args = [...flags, '--insecure'];
  const bind =
    network === undefined ? carrier.bind(directory.path) : `tcp://${network.hosts[0]!.address}:0`;
  let serving: Serving | undefined;
  const processes: WorkerProcess[] = [];
  try {
    serving = await serve(args, bind, directory.path, { enter: network?.hosts[0]!.enter });
    for (let index = 0; index < workers; index += 1) {
      const sleeps = index === workers - 1 ? sleepMs * (setting.slowness ?? 1) : sleepMs;
      processes.push(
        setting.training?.startWorker(serving.endpoint, index) ??
          forkFile(
            program,
            [serving.endpoint, `sleeper-${index}`, String(sleeps)],
            network?.hosts[index + 1]!.enter,
          ),
      );
    }
    return await observe(
      serving,
      processes.map(({ pid }) => pid),
      setting,
    );
  } finally {
    await serving?.stop();
    await Promise.all(processes.map((each) => each.end()));
    await directory.remove();
  }
}

async function observe(
  serving: Serving,
  workers: readonly number[],
  setting: ScalingSetting,
): Promise<ScalingSample> {
  const before = await scrapeAfter(serving, setting.burnInSteps);
  checkCarrier(before, setting);
  const calm = setting.disturb?.(workers.at(-1)!);
  try {
    return await measureFrom(before, serving, workers, setting);
  } finally {
    calm?.();
  }
}

async function measureFrom(
  before: Page,
  serving: Serving,
  workers: readonly number[],
  setting: ScalingSetting,
): Promise<ScalingSample> {
  // On a host, a worker is the child of the program that entered it.
  const pids = setting.network === undefined ? workers : await Promise.all(workers.map(childOf));
  const workersBefore = await processorSeconds(pids);
  await sleep(1000 * setting.minimumSeconds);
  const after = await scrapeAfter(serving, total(before, stepCount) + setting.steps);
  const workersAfter = await processorSeconds(pids);
  const steps = total(after, stepCount) - total(before, stepCount);
  const perStep = (name: string): number => (total(after, name) - total(before, name)) / steps;
  return {
    hasQuarantine: total(after, 'lockstep_worker_quarantines_total') > 0,
    step: 1000 * perStep('lockstep_step_duration_seconds_sum'),
    coordinatorProcessor: 1000 * perStep('process_cpu_seconds_total'),
    workersProcessor:
      workersBefore === undefined || workersAfter === undefined
        ? undefined
        : (1000 * (workersAfter - workersBefore)) / steps,
  };
}

/** Throws unless every worker's tensors travel by the carrier to measure. */
function checkCarrier(page: Page, { carrier: { carrier }, workers }: ScalingSetting): void {
  const count = total(page, 'lockstep_worker_info', `carrier="${carrier}"`);
  if (count !== workers)
    throw new Error(
      `${count} of ${workers} workers use the carrier ${carrier}: nothing was measured`,
    );
}

const stepCount = 'lockstep_step_duration_seconds_count';

/** Reads /metrics until this many steps are committed, and returns the first such page. */
async function scrapeAfter(serving: Serving, steps: number): Promise<Page> {
  let last = -1;
  let deadlineMs = performance.now() + killAfterMs;
  for (;;) {
    serving.check();
    const page = await serving.scrape();
    const count = total(page, stepCount);
    if (count >= steps) return page;
    // 64 workers take minutes to start where cores are few.
    const progress = count + total(page, 'lockstep_worker_joins_total');
    if (progress > last) deadlineMs = performance.now() + killAfterMs;
    last = progress;
    if (performance.now() > deadlineMs)
      throw new Error(
        `the coordinator has stood at step ${count} for ${killAfterMs / 1000} s:\n${serving.output()}`,
      );
    await sleep(pollMs);
  }
}
