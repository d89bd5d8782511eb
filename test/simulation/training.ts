/**
 * What simulated worlds train: the networks of `recipe.mjs` on sixteen tiny images, computed by the
 * worker's own code on `jit`.
 */
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type Dataset, fileDataset, residentFile } from '@lockstep/data';
import { loadRecipe } from '@lockstep/models/core';
import {
  mnistArguments,
  type Recipe,
  type RunSettings,
  sequence,
  type WireFormat,
} from '@lockstep/shared';
import type { Backend } from '@lockstep/tensorflow';
import type { LocalCompute } from '../../packages/worker/src/compute/compute-interface.ts';
import { createCompute } from '../../packages/worker/src/compute/compute.ts';
import type { GradientAnswer } from '../../packages/worker/src/compute/gradient-job.ts';
import { jit } from '../support/numerics.ts';
import { watchPasses } from '../support/watch-passes.ts';
import { mountPoint } from './system/disk.ts';
import type { System } from './system/system.ts';

/** The settings that decide a run's weights. */
export interface Run {
  readonly seed: number;
  readonly batchSize: number;
  readonly shardCount: number;
  /**
   * What the run does about a loss or gradient that is not finite. With `skip`, some rounds have
   * one.
   */
  readonly onNonfinite: 'stop' | 'skip';
  readonly wire: WireFormat;
  /** Whether phases have `every`, `from` and `sameBatch`. */
  readonly hasLazyPhases: boolean;
}

export const networks = ['generator', 'discriminator'];
/** What workers say that they compute with. A faster one exists, for machines that differ. */
export const usualBackend = 'tensorflow';
export const fingerprintOf = (backend: string): string =>
  createHash('sha256').update(backend).digest('hex');

export const recipePath = join(mountPoint, 'recipe.mjs');
export const dataPath = join(mountPoint, 'images');
export const runPath = join(mountPoint, 'runs', 'run');

const recipeFile = fileURLToPath(new URL('recipe.mjs', import.meta.url));
export const recipeText = readFileSync(recipeFile);

export const sampleCount = 16;
export const pixels = 4;
const imagesFrom = (first: number): Uint8Array =>
  Uint8Array.from({ length: sampleCount * pixels }, (_, index) => (index * 37 + first) % 256);
export const images = { train: imagesFrom(11), test: imagesFrom(5) };

const file = residentFile('images', images.train);
export const dataset: Dataset = fileDataset({
  source: 'the simulated data',
  count: sampleCount,
  files: [file],
  columns: [{ field: { name: 'image', shape: [2, 2], dtype: 'uint8' }, file, offset: 0 }],
});

/** Puts the recipe on a world's disk, and the images in the format of MNIST. */
export function writeInputs({ files, disk }: System): void {
  const header = Uint8Array.of(0, 0, 8, 3, 0, 0, 0, sampleCount, 0, 0, 0, 2, 0, 0, 0, 2);
  const inputs = {
    [recipePath]: recipeText,
    [join(dataPath, 'train-images-idx3-ubyte')]: Buffer.concat([header, images.train]),
    [join(dataPath, 't10k-images-idx3-ubyte')]: Buffer.concat([header, images.test]),
  };
  files.mkdirSync(dataPath);
  for (const [path, bytes] of Object.entries(inputs)) files.writeFileSync(path, bytes);
  disk.writeBack();
}

export interface Compiled {
  readonly recipe: Recipe;
  readonly settings: RunSettings;
  /** The networks, which the reference and the workers of many worlds compute with in turn. */
  readonly compute: LocalCompute;
}

const compiled = new Map<string, Promise<Compiled>>();

export function compiledFor(given: Run): Promise<Compiled> {
  const { onNonfinite: _, ...run } = given;
  const key = JSON.stringify(run);
  if (!compiled.has(key)) compiled.set(key, compile(run));
  return compiled.get(key)!;
}

async function compile({ hasLazyPhases, ...run }: Omit<Run, 'onNonfinite'>): Promise<Compiled> {
  const { recipe, hash } = await loadRecipe(recipeFile, () =>
    mnistArguments({ lazy: hasLazyPhases }),
  );
  const settings = {
    ...run,
    recipe: { name: recipe.name, hash },
    execution: 'graph',
  } as const;
  return { recipe, settings, compute: await buildCompute(recipe, settings) };
}

/**
 * Counts the fast paths of all worlds so far: passes of several shards, passes that were begun before
 * their job, and rounds whose samples, or whose reports, travelled with those of others.
 */
export const passes = { joined: 0, begunAhead: 0, sentTogether: 0, reportedTogether: 0 };

export async function buildCompute(recipe: Recipe, run: RunSettings): Promise<LocalCompute> {
  // A function that is known to be pure is traced once instead of twice.
  const backend = watchPasses(
    (await jit()).jit!.forPureFunctions(),
    ({ shardCount, hadEarlyStage }) => {
      passes.joined += Number(shardCount > 1);
      passes.begunAhead += Number(hadEarlyStage !== undefined);
    },
  );
  const watched: Backend = {
    ...backend,
    jit: { ...backend.jit!, forPureFunctions: () => watched },
  };
  return createCompute({
    backend: watched,
    recipe: { ...recipe, isPure: true },
    run,
  });
}

/**
 * Decides what is not finite in a round's first shard: its loss, its gradient alone, or nothing
 * (undefined). Only runs that may leave rounds out have such rounds.
 */
export function ailmentOf(
  { seed, onNonfinite }: Run,
  round: number,
): 'loss' | 'gradient' | undefined {
  if (onNonfinite !== 'skip' || sequence(seed, 0x6001, round, 0)() % 3 > 0) return undefined;
  return round % 2 === 0 ? 'loss' : 'gradient';
}

/** Gives an answer the ailment of its round, if it has the first shard. */
export function withAilment(answer: GradientAnswer, run: Run, round: number): GradientAnswer {
  const [first, ...others] = answer.outcomes;
  const ailment = first!.shard === 0 ? ailmentOf(run, round) : undefined;
  if (ailment !== undefined) answer.flats[0]![0] = NaN;
  return ailment === 'loss'
    ? { ...answer, outcomes: [{ ...first!, loss: NaN }, ...others] }
    : answer;
}
