/**
 * How fast `npm run test:gpu` finds this machine: images per second of Lockstep, on one GPU and on
 * all of them, as replicas and in a star, and of PyTorch with the same networks and batches.
 */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type BackendName, backendTable, precisions, visibleGpus } from '@lockstep/shared';
import { type GpuReading, readGpus } from '../../packages/worker/src/metrics/gpus.ts';
import { temporaryDirectory, train } from '../../bench/coordinator.ts';
import { largeRecipe } from '../../bench/large-recipe.ts';
import { flagsOf } from '../../bench/processes.ts';
import { type DdpRun, findPyTorch, trainWithDdp } from '../../bench/pytorch.ts';
import { type Check, reasonOf, sharing, type Sizes } from './checks.ts';
import type { Result } from './report.ts';
import { shapes, writeEmptyLlama, writeLongChats } from './stand-in/language-models.ts';

const memoryEveryMs = 500;
const defaultPrecision = 'tf32';
/**
 * Number of first steps that do not count: Lockstep leaves out ten, and so does PyTorch's script.
 */
const burnIn = 10;
const large = largeRecipe(100e6);

interface Network {
  /** Name of the recipe in Lockstep, and of the same network in PyTorch's script. */
  readonly name: 'conv-gan' | 'gan' | 'dcgan' | 'large';
  readonly title: string;
  readonly workers: number;
}

/**
 * Networks to measure; the large one, and one with convolutions, are measured on all GPUs too, if
 * there are several.
 */
function networksOn(gpus: number, recipes: readonly string[]): readonly Network[] {
  const small = (['conv-gan', 'gan', 'dcgan'] as const).filter((name) => recipes.includes(name));
  const title = `${(large.parameters / 1e6).toFixed(0)} million parameters`;
  return [
    ...small.map((name) => ({ name, title: name, workers: 1 })),
    { name: 'large', title, workers: 1 },
    ...(gpus > 1
      ? [{ name: 'large' as const, title: `${title} on ${gpus} GPUs`, workers: gpus }]
      : []),
    ...(gpus > 1 && small.includes('dcgan')
      ? [{ name: 'dcgan' as const, title: `dcgan on ${gpus} GPUs`, workers: gpus }]
      : []),
  ];
}

/** Number of images in each worker's part of a batch. */
const batchOf = ({ batchSize }: Sizes): number => 4 * batchSize;
const rateOf = (imagesPerSecond: number, sizes: Sizes): string =>
  `${Math.round(imagesPerSecond)} images/s in batches of ${batchOf(sizes)} a worker.`;

interface Training {
  readonly title: string;
  readonly flags: Parameters<typeof flagsOf>[0];
  /** Turns samples per second into a sentence. */
  readonly describe: (rate: number) => string;
}

/** LoRA on four blocks of a Llama 1B: with the defaults, with XLA, and on a base in 4 bits. */
async function languageModels(directory: string, sizes: Sizes): Promise<Training[]> {
  const model = await writeEmptyLlama(join(directory, 'model'), {
    ...shapes['1b'],
    num_hidden_layers: 4,
  });
  const data = await writeLongChats(join(directory, 'chats.jsonl'), 600);
  const common = {
    'init-from': model,
    data,
    workers: 1,
    steps: Math.min(30, sizes.measuredSteps),
    'evaluate-every': 0,
  };
  return [{}, { execution: 'xla' }, { set: 'bits=4' }].map((flags) => ({
    title: ['four blocks of a Llama 1B', ...flagsOf(flags)].join(' '),
    flags: { ...common, ...flags },
    describe: (rate) => `${Math.round(512 * rate)} tokens/s.`,
  }));
}

/** Measures Lockstep's images per second, and the most GPU memory that was in use meanwhile. */
export const measureSpeed: Check = async function* ({ backend, recipes, sizes }, timeoutMs) {
  const directory = await temporaryDirectory();
  const file = join(directory.path, 'large.mjs');
  await writeFile(file, large.text);
  const gpus = backend === 'cuda' ? await visibleGpus(process.env).catch(() => []) : [];
  const networks = networksOn(gpus.length, recipes);
  const choices = backendTable[backend as BackendName].hasBfloat16
    ? precisions.filter((each) => each !== defaultPrecision)
    : [];
  const inOthers = choices.flatMap((precision) =>
    networks
      .filter(({ name, workers }) => name === 'large' && workers === 1)
      .map((each) => ({
        ...each,
        title: `${each.title}, --precision ${precision}`,
        flags: { precision },
      })),
  );
  const nextMs = sharing(timeoutMs);
  const inBothWays = networks.flatMap((each) => [
    { ...each, title: `${each.title}, replicas`, flags: { topology: 'mesh' } },
    { ...each, title: `${each.title}, star`, flags: { topology: 'star' } },
  ]);
  const withXla = backendTable[backend as BackendName].hasXla
    ? networks.filter(({ workers }) => workers === 1)
    : [];
  const inXla = withXla.map((each) => ({
    ...each,
    title: `${each.title}, --execution xla`,
    flags: { execution: 'xla' },
  }));
  const trainings = [...inBothWays, ...inOthers, ...inXla].map(
    ({ name, title, workers, flags }): Training => {
      // Each computes its batch in one piece, as PyTorch does.
      const batch = {
        shards: workers,
        'batch-size': workers * batchOf(sizes),
        steps: sizes.measuredSteps,
      };
      return {
        title,
        flags: { recipe: name === 'large' ? file : name, workers, ...batch, ...flags },
        describe: (rate) => rateOf(rate, sizes),
      };
    },
  );
  if (gpus.length > 0) trainings.push(...(await languageModels(directory.path, sizes)));
  for (const { title, flags, describe } of trainings) {
    const memory = watchMemory();
    const rate = await train(['--spawn', '--backend', backend, ...flagsOf(flags)], nextMs()).then(
      ({ imagesPerSecond }) => describe(imagesPerSecond),
      (error: unknown) => new Error(reasonOf(error)),
    );
    const used = await memory.stop();
    const failed = rate instanceof Error;
    yield {
      subject: `speed of ${title}`,
      state: failed ? 'FAILS' : 'measured',
      found: failed ? rate.message : `${rate} ${used}`,
    };
  }
  await directory.remove();
};

/**
 * Measures PyTorch's images per second, with NCCL if it finds GPUs, otherwise with Gloo on the CPU.
 * One row says why there are none, if `python` has no PyTorch.
 */
export async function measurePyTorch(
  python: string,
  recipes: readonly string[],
  sizes: Sizes,
  timeoutMs: number,
): Promise<Result[]> {
  const found = await findPyTorch(python);
  if (typeof found === 'string')
    return [{ backend: 'PyTorch', subject: 'speed', state: 'absent', found }];
  const { version, gpus } = found;
  const nextMs = sharing(timeoutMs);
  const results: Result[] = [];
  for (const { name: recipe, title, workers } of networksOn(gpus, recipes)) {
    const steps = Math.max(1, sizes.measuredSteps - burnIn);
    const shape: Pick<DdpRun, 'device' | 'width'> = {
      device: gpus > 0 ? 'cuda' : 'cpu',
      ...(recipe === 'large' ? { width: large.width } : {}),
    };
    const run = {
      python,
      recipe,
      workers,
      batchPerWorker: batchOf(sizes),
      steps,
      compile: false,
      timeoutMs: nextMs(),
      ...shape,
    };
    const [state, text] = await trainWithDdp(run).then(
      (rate) => ['measured', rateOf(rate, sizes)] as const,
      (error: unknown) => ['FAILS', reasonOf(error)] as const,
    );
    results.push({
      backend: `PyTorch ${version}, ${gpus > 0 ? 'NCCL' : 'Gloo'}`,
      subject: `speed of ${title}`,
      state,
      found: text,
    });
  }
  return results;
}

/**
 * Watches how much memory of all GPUs is in use, by whatever else uses them too, and tells the
 * most.
 */
function watchMemory(): { stop(): Promise<string> } {
  const used = (readings: readonly GpuReading[]): number =>
    readings.reduce((sum, each) => sum + (each.memoryUsedBytes ?? 0), 0);
  let most = 0;
  let reason: string | undefined;
  let reading = Promise.resolve();
  const look = (): void => {
    reading = reading
      .then(() => readGpus(process.env))
      .then(
        (readings) => void (most = Math.max(most, used(readings))),
        (error: unknown) => void (reason = reasonOf(error)),
      );
  };
  look();
  const timer = setInterval(look, memoryEveryMs);
  return {
    async stop() {
      clearInterval(timer);
      await reading;
      if (most > 0) return `At most ${(most / 1e9).toFixed(1)} GB of GPU memory were in use.`;
      return `Its memory is unknown: ${reason ?? 'nvidia-smi does not say it'}.`;
    },
  };
}
