/**
 * The batches of training rounds. The cursor determines a batch's samples, which are loaded before
 * its round begins.
 */
import { createIdStream, type DataInput } from '@lockstep/shared';
import {
  batchBytes,
  createSampleReader,
  type Dataset,
  fieldOf,
  isCaption,
} from '@lockstep/data/core';
import type { Cursor } from '../core/cursor.ts';
import type { PoissonBatch, PoissonSampler } from '../privacy/mechanism.ts';

/** A range of the samples in a batch: rows [start, end). */
export interface Rows {
  readonly start: number;
  readonly end: number;
}

export interface Batch {
  /**
   * The number of samples, if it is not the run's batch size. It is at least one for each shard.
   * Only a driven run has such a batch, which it sends as a separate request.
   */
  readonly size?: number | undefined;
  /**
   * Returns what the phase reads of the samples in these ranges: copied to the start of `memory`,
   * or as a view of the batch.
   */
  gather(ranges: readonly Rows[], memory: Uint8Array): Uint8Array;
  /** The index of each sample in the training data, for an error. Absent if that is not known. */
  readonly ids?: (() => ArrayLike<number> | undefined) | undefined;
  /** Which samples the batch of a private run has. Their number changes from round to round. */
  readonly poisson?: PoissonBatch | undefined;
}

/** All training samples, for workers that keep them. */
export interface SampleTable {
  readonly count: number;
  /** Each input that a phase reads, once. */
  readonly inputs: readonly DataInput[];
  /** Copies the rows of an input with these ids to `memory`. */
  read(input: DataInput, ids: Uint32Array, memory: Uint8Array): void;
}

/** Batches of training data or, by another kind of position, of the samples for evaluations. */
export interface Batches<Position = Cursor, Found = Batch | undefined> {
  /** The most bytes that a batch takes, in whole float32. */
  readonly bytes: number;
  /** Absent if workers must be sent the samples of each round. */
  readonly table?: SampleTable | undefined;
  /**
   * Resolves once the batch at this position is in memory; undefined if it is now. Rejects
   * (`data-invalid`) if data cannot be read. `roundsSoon`: how many of the following rounds the caller
   * would take at once, if they were in memory.
   */
  until(position: Position, roundsSoon?: number): Promise<void> | undefined;
  /**
   * Whether a batch after the one that `until` was last asked for is in memory too. Absent if all
   * always are.
   */
  has?(position: Position): boolean;
  /**
   * The batch at this position, valid until `until` is asked for another one. Undefined if its
   * phase reads no data.
   */
  at(position: Position): Found;
}

type ResidentData = Pick<Dataset, 'count' | 'fields' | 'read'>;

/** Most bytes of samples that are kept in shared memory, and on each GPU: CIFAR-10 has 150 MB. */
const maximumTableBytes = 2 ** 28;

/**
 * The samples of a dataset in memory as a table. Undefined if that would be too large, or if a
 * sample is not the same each time that it is read: captions are chosen, and media augmented.
 */
export function tableOf(
  inputsByPhase: readonly (readonly DataInput[])[],
  dataset: ResidentData,
): SampleTable | undefined {
  const inputs = [...new Map(inputsByPhase.flat().map((input) => [input.name, input])).values()];
  const bytes = inputs.reduce((sum, { rowBytes }) => sum + rowBytes * dataset.count, 0);
  const varies = inputs
    .flatMap((input) => fieldOf(input, dataset) ?? [])
    .some((field) => field.medium !== undefined || isCaption(field));
  if (bytes === 0 || bytes > maximumTableBytes || varies) return undefined;
  const read: SampleTable['read'] = (input, ids, memory) =>
    void createSampleReader([input], dataset).read([ids], memory);
  return { count: dataset.count, inputs, read };
}

/**
 * Cuts batches from a dataset that is in memory. `inputs`: what each phase reads. With a `sampler`,
 * `batchSize` is the largest.
 */
export function createResidentBatches(
  inputs: readonly (readonly DataInput[])[],
  dataset: ResidentData,
  { seed, batchSize }: { readonly seed: number; readonly batchSize: number },
  sampler?: PoissonSampler,
): Batches {
  const stream = createIdStream(seed, dataset.count);
  const readers = inputs.map((ofPhase) =>
    ofPhase.length === 0 ? undefined : createSampleReader(ofPhase, dataset),
  );
  return {
    bytes: batchBytes(inputs, batchSize),
    // Workers must not know which samples a private run draws.
    table: sampler === undefined ? tableOf(inputs, dataset) : undefined,
    until: () => undefined,
    at({ phase, samplePosition }) {
      const reader = readers[phase];
      if (reader === undefined) return undefined;
      const poisson = sampler?.(samplePosition);
      // Only drawn if a worker is sent samples.
      let ids = poisson?.ids;
      let random = poisson?.random;
      return {
        poisson,
        ids: () => ids ?? stream.idsAt(samplePosition, batchSize),
        gather(ranges, memory) {
          ids ??= stream.idsAt(samplePosition, batchSize);
          random ??= stream.randomAt(samplePosition, batchSize);
          const cut = (all: Uint32Array): Uint32Array[] =>
            ranges.map(({ start, end }) => all.subarray(start, end));
          return reader.read(cut(ids), memory, cut(random));
        },
      };
    },
  };
}

/** Time alone is no bound: rounds are counted by the last one's, whose phase may be far shorter than the others. */
const mostJoinedBytes = 2 ** 22;

/** Those of the rounds after a message's first whose samples are in memory, and fit into it too. */
export function joinableRounds(batches: Batches, ahead: readonly Cursor[]): readonly Cursor[] {
  const end = ahead.findIndex(
    (each, index) => (index + 2) * batches.bytes > mostJoinedBytes || batches.has?.(each) === false,
  );
  return end === -1 ? ahead : ahead.slice(0, end);
}
