/**
 * Benchmarks `main-job` and `training`: images per second of Lockstep and of PyTorch DDP
 * over Gloo, on the same network (`--recipe`), batch and process count.
 *
 * `main-job` has the networks and the batch that `coordinator --workers N` trains on CPUs.
 * `training` gives each worker 128 images (weak scaling). Responsible for: contestants and tables.
 * Lockstep is measured from outside: the real coordinator with --spawn, read from summary.json.
 */
import { builtInRecipe, defaultRecipes } from '@lockstep/models';
import { canRun, type Processes, rowName, withAllCores } from './all-cores.ts';
import { backendFault, build, train } from './coordinator.ts';
import { lora } from './lora.ts';
import { backendArgs, type BackendChoice, type Options } from './options.ts';
import { findPyTorch, type PyTorch, trainWithDdp } from './pytorch.ts';
import { flagsOf } from './processes.ts';
import { stepProcessorSeconds } from './processor-time.ts';
import type { Report, Table } from './report.ts';
import { median, spreadOf, withRange } from './statistics.ts';
import { batchPerWorkerOf, flagsFor, subjects } from './subjects.ts';
import { type Contestant, type Measured, skipNotes, takeTurns } from './turns.ts';

/** The unmeasured first run only fills caches on disk. Each measured one warms up by itself. */
const burnInSteps = 1;
const peerName = 'PyTorch DDP';

interface Setting {
  readonly workers: number;
  /** Number of images in a step, of all workers together. */
  readonly batchSize: number;
  readonly shards: number;
}

const unitOf = ({ processorTime }: Options): { words: string; symbol: string } =>
  processorTime
    ? { words: 'Images per processor second', symbol: 'images/CPU s' }
    : { words: 'Images per second', symbol: 'images/s' };

const threadsOf = ({ processorTime }: Options): string =>
  `one thread a worker${processorTime ? '' : ' unless it has all cores'}`;

export async function training(options: Options, logLine: (line: string) => void): Promise<Report> {
  if (options.recipe === 'llama') return lora(options, logLine);
  const batchPerWorker = batchPerWorkerOf(options.recipe);
  const settings = (options.workers ?? [1, 2, 4]).map((workers) => ({
    workers,
    batchSize: batchPerWorker * workers,
    shards: workers,
  }));
  const title = `${unitOf(options).words} of training ${subjects[options.recipe].about} with ${batchPerWorker} images a worker and step, ${threadsOf(options)}; ${options.steps} steps after a burn-in of ten.`;
  return compare('training', title, settings, options, logLine);
}

export async function mainJob(options: Options, logLine: (line: string) => void): Promise<Report> {
  const recipe = defaultRecipes.mnist;
  const { batchSize } = builtInRecipe(recipe);
  const settings = (options.workers ?? [1, 2, 4]).map((workers) => ({
    workers,
    batchSize,
    shards: Math.max(4, workers),
  }));
  const title = `${unitOf(options).words} of training ${subjects[recipe].about} with its own batch of ${batchSize} images, which the workers share, ${threadsOf(options)}; ${options.steps} steps after a burn-in of ten.`;
  return compare('main-job', title, settings, { ...options, recipe }, logLine);
}

async function compare(
  name: string,
  title: string,
  settings: readonly Setting[],
  options: Options,
  logLine: (line: string) => void,
): Promise<Report> {
  await build();
  const pyTorch = await findPyTorch(options.python);
  // Threads that wait by spinning would count as work.
  const all = withAllCores(settings).filter(
    ({ threads }) => threads === 1 || !options.processorTime,
  );
  const lockstep = await Promise.all(
    options.backends.map(async (choice) =>
      lockstepContestants(all, choice, await backendFault(backendArgs[choice][1]), options),
    ),
  );
  const peers = (options.torchCompile ? [false, true] : [false]).map((compiled) =>
    pyTorchContestants(all, compiled, pyTorch, options),
  );
  // Ordered by number of workers first: those that are compared with each other run next to each
  // other.
  const groups = all.map((_, index) =>
    [...lockstep, ...peers].flatMap((each) => each[index] ?? []),
  );
  const contestants = groups.flat();
  const peerNames = new Map(
    groups.flatMap((group, index) =>
      group.map((each) => [each.name, rowName(peerName, all[index]!)] as const),
    ),
  );
  const { measured, skipped } = await takeTurns(contestants, options.repeats, logLine);
  const workers = settings.map((setting) => setting.workers);
  return {
    // Each recipe's table has a place of its own in the document.
    name: [
      name,
      ...(options.recipe === 'conv-gan' ? [] : [options.recipe]),
      ...(options.processorTime ? ['processor-time'] : []),
    ].join('-'),
    title,
    tables: measured.length === 0 ? [] : [rateTable(measured, workers, peerNames, options)],
    notes: [
      ...(typeof pyTorch === 'string' ? [] : [`PyTorch ${pyTorch.version}.`]),
      ...skipNotes(skipped),
    ],
    results: [
      ...measured.map((each) => ({
        ...each,
        unit: unitOf(options).symbol,
        ...spreadOf(each.samples),
      })),
      ...skipped,
    ],
  };
}

/** One for each setting; undefined if the backend cannot have its threads. */
function lockstepContestants(
  settings: readonly (Setting & Processes)[],
  choice: BackendChoice,
  fault: string | undefined,
  { recipe, steps, processorTime }: Options,
): (Contestant<number> | undefined)[] {
  const given = flagsFor(recipe);
  const argsOf = async (
    { workers, threads, batchSize, shards }: Setting & Processes,
    count: number,
  ): Promise<string[]> => {
    const flags = flagsOf({
      ...(await given),
      workers,
      'worker-threads': threads,
      shards,
      'batch-size': batchSize,
      steps: count,
    });
    return ['--spawn', ...backendArgs[choice], ...flags];
  };
  const processorRate = async (setting: Setting & Processes): Promise<number> =>
    setting.batchSize / (await stepProcessorSeconds(await argsOf(setting, 2 * steps + 100), steps));
  const rate = async (setting: Setting & Processes, count: number): Promise<number> => {
    const { workers } = setting;
    const summary = await train([...(await argsOf(setting, count)), '--log-level', 'warn']);
    const backend = backendArgs[choice][1];
    if (summary.backend !== backend || summary.workers !== workers) {
      throw new Error(
        `asked for ${workers} workers on ${backend}, and ${summary.workers} on ${summary.backend} trained`,
      );
    }
    return summary.imagesPerSecond;
  };
  const contestantFor = (setting: Setting & Processes): Contestant<number> => ({
    name: rowName(`Lockstep ${backendArgs[choice].join(' ').replace('--backend ', '')}`, setting),
    workers: setting.workers,
    burnIn: async () => fault ?? (await rate(setting, burnInSteps), undefined),
    // The summary leaves out the first ten steps, as the peer does.
    measure: () => (processorTime ? processorRate(setting) : rate(setting, steps + 10)),
  });
  return settings.map((setting) => (canRun(choice, setting) ? contestantFor(setting) : undefined));
}

function pyTorchContestants(
  settings: readonly (Setting & Processes)[],
  compiled: boolean,
  found: PyTorch | string,
  { python, recipe, steps, processorTime }: Options,
): Contestant<number>[] {
  return settings.map(({ workers, threads, batchSize }) => {
    const rate = (count: number): Promise<number> =>
      trainWithDdp({
        python,
        ...subjects[recipe].peer,
        workers,
        threads,
        batchPerWorker: Math.floor(batchSize / workers),
        steps: count,
        compile: compiled,
        processorTime,
      });
    return {
      name: rowName(compiled ? `${peerName}, torch.compile` : peerName, { threads }),
      workers,
      burnIn: async () => {
        if (typeof found === 'string') return found;
        // A compiler that is missing on this machine must not end the benchmark of everything else.
        return rate(burnInSteps).then(
          () => undefined,
          (error: Error) => `It failed: ${error.message.trim().split('\n').at(-1)}`,
        );
      },
      measure: () => rate(steps),
    };
  });
}

/**
 * Has a row for each contestant and a column for each number of workers. A ratio is to PyTorch's plain
 * step, without torch.compile: the one that people run. `peerNames`: for each row, that of PyTorch with
 * as many threads.
 */
function rateTable(
  rates: readonly Measured<number>[],
  workers: readonly number[],
  peerNames: ReadonlyMap<string, string>,
  options: Options,
): Table {
  const find = (name: string | undefined, count: number): Measured<number> | undefined =>
    rates.find((each) => each.name === name && each.workers === count);
  function cellOf(name: string, count: number): string {
    const [own, peer] = [find(name, count), find(peerNames.get(name), count)];
    if (own === undefined) return '-';
    const rate = withRange(spreadOf(own.samples));
    if (peer === undefined || peer === own) return rate;
    return `${rate}: ${(median(own.samples) / median(peer.samples)).toFixed(2)} x`;
  }
  const { words, symbol } = unitOf(options);
  return {
    caption: `${words}: median (range), and its ratio to PyTorch DDP`,
    columns: [symbol, ...workers.map((count) => (count === 1 ? '1 worker' : `${count} workers`))],
    rows: [...new Set(rates.map(({ name }) => name))].map((name) => [
      name,
      ...workers.map((count) => cellOf(name, count)),
    ]),
  };
}
