/**
 * Samples that a worker reads itself (`--data`): its WORKs only say where their batch begins in the
 * run's stream of samples. The coordinator compares the SHA-256 of the data with its own.
 */
import { readFile } from 'node:fs/promises';
import {
  createIdStream,
  dataInputsOf,
  type RecipeArguments,
  LockstepError,
  type Log,
  type Recipe,
  type RunSettings,
  sampleBlocks,
  sampleBytes,
  shardSizes,
  shardStarts,
} from '@lockstep/shared';
import {
  cachedSha256,
  createSampleReader,
  type DataRequest,
  type Dataset,
  fromStored,
  openDataset,
  sha256ToCompare,
  describeData,
  mediumOf,
} from '@lockstep/data';
import type { Compute } from './compute-interface.ts';
import { ascending } from './shard-gradients.ts';
import type { GradientJob } from './gradient-job.ts';
import { supplyingSamples } from './supply-samples.ts';

export interface OwnData {
  readonly dataset: Pick<Dataset, 'count' | 'fields' | 'read' | 'cutFor'>;
  readonly sha256: string;
}

/** How a run reads its data, from its config.json (`--run-config`). Throws `config-invalid`. */
export async function requestOfRun(path: string): Promise<Partial<DataRequest>> {
  try {
    const config = JSON.parse(await readFile(path, 'utf8')) as Partial<DataRequest> & {
      readonly about: { readonly given?: RecipeArguments; readonly data?: unknown };
    };
    const { pictureSize, fields, holdOut, folders, include, exclude, about } = config;
    const format = mediumOf(about.given ?? {})?.format;
    return {
      pictureSize,
      fields,
      holdOut,
      folders,
      include,
      exclude,
      medium: format && { kind: format.kind, format },
      understood: fromStored(about),
    };
  } catch (cause) {
    if (cause instanceof LockstepError) throw cause;
    throw new LockstepError(
      'config-invalid',
      `--run-config ${path} cannot be read as the config.json of a run: ${(cause as Error).message}.`,
      { cause },
    );
  }
}

/**
 * Opens the worker's own copy of the training data (`--data`) and hashes it. Throws `data-invalid`.
 */
export async function openOwnData(request: Omit<DataRequest, 'split'>, log: Log): Promise<OwnData> {
  const dataset = await openDataset({ ...request, split: 'train' }, { say: log.info }).catch(
    async (error: unknown) => {
      const found =
        request.understood === undefined
          ? await describeData(request.path!, request).catch(() => undefined)
          : undefined;
      if (found?.kind !== 'media') throw error;
      const advice = 'Only the run knows how they are cut: give its config.json with --run-config.';
      throw new LockstepError('usage', `${request.path} holds ${found.why}. ${advice}`, {
        cause: error,
      });
    },
  );
  return { dataset, sha256: sha256ToCompare(dataset, cachedSha256(dataset, false, log.info)) };
}

/**
 * Wraps `compute` so that jobs with a `samplePosition` get their samples from the worker's own
 * data, unless the coordinator shares them in memory.
 */
export function readingSamples(
  compute: Compute,
  own: Pick<OwnData, 'dataset'>,
  recipe: Recipe,
  { seed, batchSize, shardCount }: Pick<RunSettings, 'seed' | 'batchSize' | 'shardCount'>,
): Compute {
  const dataset = own.dataset.cutFor?.(recipe) ?? own.dataset;
  const stream = createIdStream(seed, dataset.count);
  const sizes = shardSizes(batchSize, shardCount);
  const starts = shardStarts(batchSize, shardCount);
  const readers = recipe.phases.map((phase) => {
    const inputs = dataInputsOf(recipe, phase);
    return {
      inputs,
      reader: inputs.length === 0 ? undefined : createSampleReader(inputs, dataset),
    };
  });
  return supplyingSamples(compute, (job): GradientJob => {
    const { phase, samplePosition, shards, table } = job;
    if (samplePosition === undefined || table !== undefined) return job;
    const ofShards = (all: Uint32Array): Uint32Array[] =>
      ascending(shards).map((shard) => all.subarray(starts[shard], starts[shard]! + sizes[shard]!));
    const runs = ofShards(stream.idsAt(samplePosition, batchSize));
    const rows = runs.reduce((sum, { length }) => sum + length, 0);
    const { inputs, reader } = readers[phase]!;
    const memory = new Uint8Array(sampleBytes(sampleBlocks(inputs, rows)));
    return {
      ...job,
      samples: reader!.read(runs, memory, ofShards(stream.randomAt(samplePosition, batchSize))),
    };
  });
}
