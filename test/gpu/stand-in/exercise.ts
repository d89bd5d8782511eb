/**
 * A program for the stand-in: runs recipes on `cuda` as a worker does, and prints a line of JSON
 * for each, with what a step, an evaluation and samples ask of the GPU. Arguments: recipes, as NAME
 * or NAME:EXECUTION:PRECISION.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { builtInRecipe, describeBase } from '@lockstep/models';
import {
  type Execution,
  type Phase,
  type Precision,
  type Recipe,
  type RecipeFunction,
  type Settings,
  silentLogger,
} from '@lockstep/shared';
import {
  dataInputsOf,
  mnistArguments,
  gridPictures,
  initialFlat,
  pictureGenerator,
  sampleBlocks,
  sampleBytes,
  streams,
  textGenerator,
  updatedNetworks,
} from '@lockstep/shared';
import { backendFor, loadBackend } from '@lockstep/tensorflow';
import { builtIn } from '../../../packages/models/src/families/index.ts';
import { tinyConfig, writeTinyLlama } from '../../../packages/models/src/families/llama/testing.ts';
import { writeTinyResNet } from '../../../packages/models/src/families/resnet/testing.ts';
import { createCompute } from '../../../packages/worker/src/compute/compute.ts';
import { replicaOf } from '../replica.ts';
import { type Counts, countsBetween, countsOf } from './stand-in.ts';

export interface Exercised {
  readonly name: string;
  readonly rounds: number;
  /** Bytes of the gradients of a step, each once. */
  readonly gradientBytes: number;
  readonly step: Counts;
  /** The gradients of a replica's step, whose shards are compiled in stages. */
  readonly replica: Counts;
  /** Of one shard of each evaluation. */
  readonly evaluations: readonly Counts[];
  /** Of one grid, or of one token. */
  readonly samples: Counts | undefined;
}

const run = { seed: 1, batchSize: 16, shardCount: 4 };
const shards = [0, 1, 2, 3];
const { backend } = await loadBackend('cuda', undefined);

/** Counts the second call: the first makes graphs. */
async function counted(work: () => Promise<unknown>): Promise<Counts> {
  const now = (): Counts => countsOf(process.env['STAND_IN_DIRECTORY']!, process.pid);
  await work();
  const before = now();
  await work();
  return countsBetween(before, now());
}

async function exercise(
  name: string,
  recipe: Recipe,
  execution: Execution,
  precision: Precision,
): Promise<Exercised> {
  const [base] = Object.keys(recipe.bases ?? {});
  const write = base === 'resnet' ? writeTinyResNet : writeTinyLlama;
  const tiny = base && (await write(join(process.env['STAND_IN_DIRECTORY']!, base)));
  const bases =
    tiny === undefined ? {} : { bases: { [base!]: await describeBase(tiny, silentLogger) } };
  const compute = await createCompute({
    backend: backendFor({ ...run, execution, precision }, backend),
    recipe,
    run: { ...run, ...bases },
    warn: assert.fail,
  });
  await compute.fingerprint();
  const renew = (network: string): void => {
    const manifest = compute.manifests[network]!;
    compute.setWeights(
      network,
      0,
      initialFlat(manifest, 1, 0),
      manifest.state && initialFlat(manifest.state, 1, streams.initialState),
    );
  };
  const samplesFor = (reader: Pick<Phase, 'inputs'>, count: number): Uint8Array =>
    new Uint8Array(sampleBytes(sampleBlocks(dataInputsOf(recipe, reader), count)));
  const rounds = recipe.phases.flatMap((spec, phase) =>
    Array.from({ length: spec.repeat ?? 1 }, () => ({ spec, phase })),
  );
  let gradientBytes = 0;
  const oneStep = async (): Promise<void> => {
    gradientBytes = 0;
    for (const [round, { spec, phase }] of rounds.entries()) {
      const { flats } = await compute.gradient({
        phase,
        round,
        shards,
        samples: samplesFor(spec, run.batchSize),
      });
      gradientBytes += flats[0]!.byteLength;
      updatedNetworks(spec).forEach(renew);
    }
  };
  Object.keys(compute.manifests).forEach(renew);
  await oneStep();
  const step = await counted(oneStep);
  const evaluations: Counts[] = [];
  for (const [evaluation, spec] of (recipe.evaluations ?? []).entries()) {
    const job = {
      evaluation,
      rows: { start: 0, count: run.batchSize },
      shards: [0],
      samples: samplesFor(spec, run.batchSize / shards.length),
    };
    evaluations.push(await counted(() => compute.evaluate(job)));
  }
  const job = textGenerator(recipe)
    ? { count: 4, writing: { prompt: [1, 2, 3], length: recipe.bases ? 3 : 1, temperature: 1 } }
    : pictureGenerator(recipe) && { count: gridPictures(recipe) };
  const samples = job && (await counted(() => compute.generate(job)));
  if (recipe.edit !== undefined) {
    // A grey image, and a mask of every other pixel.
    const source = Uint8Array.from({ length: 2 * 28 * 28 }, (_, index) => index % 2);
    await compute.generate({ count: 2, input: { call: 'edit', samples: source, strength: 1 } });
  }
  const lent = await replicaOf(compute, recipe);
  const replica = await counted(async () => {
    for (const [round, { spec, phase }] of rounds.entries())
      (
        await lent.gradient({ phase, round, shards, samples: samplesFor(spec, run.batchSize) })
      ).close(false);
  });
  lent.dispose();
  compute.dispose();
  return { name, rounds: rounds.length, gradientBytes, step, replica, evaluations, samples };
}

/** `llama` on a tiny base, for chats in rows of 32 tokens. */
function llama(): Recipe {
  const args = mnistArguments({ lora: true, recompute: 'true' });
  const field = (length: number) => ({ shape: [length], dtype: 'int32' }) as const;
  const data = { ...args.data, tokens: field(32), indices: field(8), targets: field(8) };
  return builtInRecipe('llama', { ...args, data, base: { config: tinyConfig } });
}

/** `resnet-classifier` on a tiny base. */
const resnetClassifier = (): Recipe =>
  builtInRecipe('resnet-classifier', {
    ...mnistArguments({ flip: true }),
    base: { config: { num_features: 64 } },
  });

/** Makes a recipe with smaller sizes, at which it has the same operations. */
function smaller(name: string, sizes: Settings): Recipe {
  const { settings } = builtIn(name) as RecipeFunction;
  return builtInRecipe(name, mnistArguments({ ...settings, ...sizes }));
}

const adapted: Readonly<Record<string, () => Recipe>> = {
  llama,
  'resnet-classifier': resnetClassifier,
  pictures: () => smaller('pictures', { width: 8, drawingSteps: 2, flip: true }),
  pix2pix: () => smaller('pix2pix', { flip: true }),
  cyclegan: () => smaller('cyclegan', { flip: true }),
  stylegan: () => smaller('stylegan', { width: 4 }),
};

for (const argument of process.argv.slice(2)) {
  const [name, execution = 'graph', precision = 'tf32'] = argument.split(':') as [
    string,
    Execution?,
    Precision?,
  ];
  console.log(
    JSON.stringify(
      await exercise(argument, adapted[name]?.() ?? builtInRecipe(name), execution, precision),
    ),
  );
}
// Native libraries keep threads of their own.
process.exit();
