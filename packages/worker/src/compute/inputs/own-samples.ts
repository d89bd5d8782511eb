/**
 * Samples that a worker reads itself (`--data`): its WORKs only say where their batch begins in the
 * run's stream of samples. The coordinator compares the SHA-256 of the data with its own.
 */
import { readFile } from 'node:fs/promises';
import {
  createIdStream,
  dataInputsOf,
  LockstepError,
  type Logger,
  type Recipe,
  type RunSettings,
  sampleBlocks,
  sampleBytes,
  shardSizes,
  shardStarts,
} from '@lockstep/shared';
import {
  cachedSha256,
  checkPath,
  createSampleReader,
  type Dataset,
  datasetSpecSchema,
  loadDataset,
  newestReading,
  type PlanRequest,
  sha256ToCompare,
  storedDataSchema,
} from '@lockstep/data/core';
import type { Run } from '../../core/events.ts';
import type { Compute } from '../compute-interface.ts';
import { ascending } from '../round/read-job.ts';
import type { GradientJob } from '../gradient-job.ts';
import { supplyingSamples } from './supply-samples.ts';

export interface OwnData {
  readonly dataset: Pick<Dataset, 'count' | 'fields' | 'read'>;
  readonly sha256: string;
}

/** The worker's `--data`, and what its flags say about it. */
export type OwnRequest = Omit<PlanRequest, 'split' | 'recipe'> & { readonly path: string };

/**
 * Checks that `--data` is there, before there is a run that says how it is read. Adds what the
 * config.json at `runConfig` says. Throws `data-invalid` or `config-invalid`.
 */
export async function prepareOwnData(
  request: OwnRequest,
  runConfig: string | undefined,
): Promise<OwnRequest> {
  await checkPath(request.path);
  if (runConfig === undefined) return request;
  try {
    const config = JSON.parse(await readFile(runConfig, 'utf8')) as Partial<PlanRequest> & {
      readonly about: { readonly data?: unknown };
    };
    const { pictureSize, fields, holdOut, folders, include, exclude, about } = config;
    const flags = { pictureSize, fields, holdOut, folders, include, exclude };
    // A resume writes the file in this release's form. Until then, its flags say how data is read.
    return { ...request, ...flags, stored: storedDataSchema.safeParse(about.data).data };
  } catch (cause) {
    throw new LockstepError(
      'config-invalid',
      `--run-config ${runConfig} cannot be read as the config.json of a run: ${(cause as Error).message}.`,
      { cause },
    );
  }
}

/**
 * Opens the worker's own copy of the training data by the run's spec, and hashes it. Flags count
 * only without a spec, or if the files have other names here. Throws `data-invalid`.
 */
export async function openOwnData(
  own: OwnRequest,
  { dataSpec, recipe: { given } }: Pick<Run, 'dataSpec' | 'recipe'>,
  recipe: Recipe,
  log: Logger,
): Promise<OwnData> {
  const target = given?.target?.column;
  const table = {
    ...own.table,
    ...(target !== undefined && { target, hasTarget: true, isPreferred: true }),
    isGenerated: given?.columns?.[0]?.counts !== undefined,
  };
  const stored = dataSpec === undefined ? own.stored : readSpec(dataSpec);
  const request = { ...own, split: 'train', recipe, table, stored } as const;
  const dataset = await loadDataset(request, { logLine: log.info });
  return { dataset, sha256: sha256ToCompare(dataset, cachedSha256(dataset, false, log.info)) };
}

/** Throws `version-mismatch`. */
function readSpec(json: string): PlanRequest['stored'] {
  try {
    return {
      reading: newestReading,
      decisions: [],
      spec: datasetSpecSchema.parse(JSON.parse(json)),
    };
  } catch (cause) {
    throw new LockstepError(
      'version-mismatch',
      "The run reads its data with settings that this version of Lockstep does not support. Install the coordinator's version on the worker's machine, or leave --data out.",
      { cause },
    );
  }
}

/**
 * Wraps `compute` so that jobs with a `samplePosition` get their samples from the worker's own
 * data, unless the coordinator shares them in memory.
 */
export function readingSamples(
  compute: Compute,
  { dataset }: Pick<OwnData, 'dataset'>,
  recipe: Recipe,
  { seed, batchSize, shardCount }: Pick<RunSettings, 'seed' | 'batchSize' | 'shardCount'>,
): Compute {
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
