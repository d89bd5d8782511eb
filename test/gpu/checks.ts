/**
 * What `npm run test:gpu` tries on one backend, each with real processes and a bound on its time.
 *
 * Responsible for: the checks and their results. A check that throws has failed; `main.ts` says so
 * and goes on with the next.
 */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { isDeepStrictEqual } from 'node:util';
import { builtInRecipe } from '@lockstep/models';
import { quiet, temporaryDirectory, train, type Trained } from '../../bench/coordinator.ts';
import { flagsOf, run } from '../../bench/processes.ts';
import { writeRecipeFiles } from '../support/recipe-files.ts';
import { relativeDistance } from '../support/numerics.ts';
import { spawnFlags, withJob } from './job.ts';
import type { Result } from './report.ts';

export const timedPrecisions = ['float32', 'tf32'] as const;
export type TimedPrecision = (typeof timedPrecisions)[number];

export interface Sizes {
  readonly batchSize: number;
  /** Number of steps of a run that must only work. */
  readonly steps: number;
  /** Number of steps of a run whose speed is measured. The first ten do not count. */
  readonly measuredSteps: number;
  /** Length of each of the periods in which `jit` is timed. */
  readonly periodMs: number;
  /** A quarter of the run that is killed. */
  readonly stepsBetweenKills: number;
  /** A little more than the default GAN trains between two evaluations. */
  readonly stepsPerEvaluation: number;
  /** Flags that make the default GAN smaller. Absent: all recipes have their sizes for GPUs. */
  readonly gan?: Readonly<Record<string, string | number>>;
}

export interface Subject {
  readonly backend: string;
  /** The backend whose gradients are the reference. */
  readonly reference: string;
  readonly recipes: readonly string[];
  readonly precisions: readonly TimedPrecision[];
  /** Number of random graphs. */
  readonly graphs: number;
  /** The interpreter that may have PyTorch. */
  readonly python: string;
  readonly sizes: Sizes;
}

export type Found = Omit<Result, 'backend'>;
/** Checks one backend, within `timeoutMs` for all of it, and yields each result when it is known. */
export type Check = (subject: Subject, timeoutMs: number) => AsyncGenerator<Found, void>;

/** The result of one question. An error is its failure, after which a check goes on. */
export async function attempt(
  subject: string,
  ask: () => Promise<Omit<Found, 'subject'>>,
): Promise<Found> {
  try {
    return { subject, ...(await ask()) };
  } catch (error) {
    return failureOf(subject, error);
  }
}

export function failureOf(subject: string, error: unknown): Found {
  const [found, { message }] = [reasonOf(error), error as Error];
  return { subject, state: 'FAILS', found, ...(found !== message.trim() && { output: message }) };
}

/**
 * Largest norm of the difference between two gradients, relative to the norm of one. Float32 in
 * another order differs by 1e-6, a wrong kernel by a tenth and more.
 */
const tolerance = 1e-3;

/**
 * How long the next of several programs may take: half of what is left, so that one that hangs
 * leaves time for the others.
 */
export function sharing(timeoutMs: number): () => number {
  const endMs = performance.now() + timeoutMs;
  return () => Math.max(0, endMs - performance.now()) / 2;
}

/**
 * Checks a backend's gradients: their bits repeat, and their values agree with another backend's.
 */
export const checkGradients: Check = async function* (
  { backend, reference, sizes, ...subject },
  timeoutMs,
) {
  // A recipe on a pretrained base needs files, which `checkRecipes` has.
  const recipes = subject.recipes.filter((name) => builtInRecipe(name).bases === undefined);
  const nextMs = sharing(timeoutMs);
  const own = await temporaryDirectory();
  const other = await temporaryDirectory();
  const program = fileURLToPath(new URL('gradients.ts', import.meta.url));
  const compute = async (name: string, directory: string): Promise<string | undefined> => {
    const args = [
      ...process.execArgv,
      program,
      name,
      directory,
      String(sizes.batchSize),
      ...recipes,
    ];
    return run(process.execPath, args, { timeoutMs: nextMs() }).then(() => undefined, reasonOf);
  };
  const missing = {
    [backend]: await compute(backend, own.path),
    [reference]: await compute(reference, other.path),
  };
  const read = async (name: string, directory: string, file: string): Promise<Buffer> =>
    readFile(join(directory, `${file}.first`)).catch(async () => {
      const sentence = await readFile(join(directory, `${file}.error`), 'utf8').catch(
        () => missing[name],
      );
      throw new Error(`${name} computed no gradients: ${sentence}`);
    });
  for (const recipe of recipes)
    yield await attempt(`gradients of ${recipe}`, async () => {
      const first = await read(backend, own.path, recipe);
      const wanted = await read(reference, other.path, recipe);
      const repeats = first.equals(await readFile(join(own.path, `${recipe}.second`)));
      const distance = relativeDistance(floatsOf(first), floatsOf(wanted));
      const bits = repeats ? 'Bits repeat' : 'Bits do NOT repeat';
      const found = `${bits}; ${distance.toExponential(1)} from ${reference} (${tolerance} is allowed).`;
      return { state: repeats && distance <= tolerance ? 'holds' : 'FAILS', found };
    });
  await Promise.all([own.remove(), other.remove()]);
};

/**
 * Checks that any number of workers gives the same weights, in a star and as replicas. They have a
 * GPU each, or share those that there are.
 */
export const checkWorkers: Check = async function* ({ backend, recipes, sizes }, timeoutMs) {
  // A recipe with convolutions, if there is a choice.
  const recipe = recipes.find((name) => name === 'dcgan') ?? recipes[0]!;
  const nextMs = sharing(timeoutMs);
  let first: unknown;
  for (const [topology, workerCounts] of [
    ['star', [1, 4]],
    ['mesh', [1, 2, 4]],
  ] as const) {
    const runs: Trained[] = [];
    for (const workers of workerCounts) {
      const flags = flagsOf({
        recipe,
        workers,
        topology,
        shards: 4,
        'batch-size': 4 * sizes.batchSize,
        steps: sizes.steps,
      });
      const trained = await withJob(nextMs(), async (job) => {
        job.startCoordinator([...flags, ...quiet]);
        for (let index = 0; index < workers; index += 1) await job.startWorker(backend, index);
        return job.finish();
      });
      runs.push(trained);
    }
    first ??= runs[0]!.weightsSha256;
    const areEqual = runs.every(({ weightsSha256 }) => isDeepStrictEqual(weightsSha256, first));
    const troubles = [...new Set(runs.flatMap((each) => each.troubles))];
    yield {
      subject: `${workerCounts.join(', ')} ${topology === 'star' ? 'workers in a star' : 'replicas'}`,
      state: areEqual && troubles.length === 0 ? 'holds' : 'FAILS',
      found: [
        `${areEqual ? 'The' : 'NOT the'} weights of one worker in a star, after ${sizes.steps} steps of ${recipe}.`,
        ...troubles,
      ].join(' '),
    };
  }
};

/**
 * Flags for recipes that sample in many steps. A GPU in software would take minutes for their grid of
 * images, and its worker would be taken for frozen.
 */
const cheaperGrids: Readonly<Record<string, readonly string[]>> = {
  pictures: ['--set', 'drawingSteps=1'],
  diffusion: ['--picture-size', '8'],
};

/** Checks that each recipe trains, on a little data of its kind and a tiny base if it needs one. */
export const checkRecipes: Check = async function* ({ backend, recipes, sizes }, timeoutMs) {
  const nextMs = sharing(timeoutMs);
  const directory = await temporaryDirectory();
  const { argsFor } = await writeRecipeFiles(directory.path);
  for (const recipe of recipes) {
    const flags = flagsOf({
      recipe,
      'batch-size': sizes.batchSize,
      shards: 2,
      steps: sizes.steps,
    });
    const all = [
      ...spawnFlags(backend),
      ...flags,
      ...argsFor(recipe),
      ...(cheaperGrids[recipe] ?? []),
    ];
    yield await attempt(`training ${recipe}`, async () => {
      const { troubles } = await train(all, nextMs());
      return {
        state: troubles.length === 0 ? 'holds' : 'FAILS',
        found: [`Trained ${sizes.steps} steps.`, ...troubles].join(' '),
      };
    });
  }
  await directory.remove();
};

function floatsOf(bytes: Buffer): Float32Array {
  return new Float32Array(new Uint8Array(bytes).buffer);
}

/**
 * The reason why a program failed, from its last lines but for a stack; those before them are the
 * program's ordinary ones.
 */
export function reasonOf(error: unknown): string {
  const lines = (error as Error).message
    .trim()
    .split('\n')
    .filter((line) => !/^\s+at /.test(line));
  return lines.length <= 4 ? lines.join('\n') : [lines[1], ...lines.slice(-3)].join('\n');
}
