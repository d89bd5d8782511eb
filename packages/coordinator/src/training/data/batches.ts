/**
 * The samples of rounds: which they are follows from the cursor, and they are in memory before
 * their round begins.
 */
import type { DataInput } from '@lockstep/shared';
import { batchBytes, createIdStream, createSampleReader, type Dataset } from '@lockstep/data';
import type { Cursor } from '../core/cursor.ts';
import type { PoissonBatch, PoissonSampler } from '../privacy/mechanism.ts';

/** A range of the samples in a batch: rows [start, end). */
export interface Rows {
  readonly start: number;
  readonly end: number;
}

export interface Batch {
  /**
   * Its number of samples, if that is not the run's batch size: at least one for each shard. Only a
   * driven run has such a batch, as an order of its own.
   */
  readonly size?: number | undefined;
  /**
   * Returns what the phase reads of the samples in these ranges: copied to the start of `memory`,
   * or as a view of the batch.
   */
  gather(ranges: readonly Rows[], memory: Uint8Array): Uint8Array;
  /** Which samples the batch of a private run has. Their number changes from round to round. */
  readonly poisson?: PoissonBatch | undefined;
}

/** Batches of training data or, by another kind of position, of the samples for evaluations. */
export interface Batches<Position = Cursor, Found = Batch | undefined> {
  /** The most bytes that a batch takes, in whole float32. */
  readonly bytes: number;
  /**
   * Resolves once the batch at this position is in memory; undefined if it is now. Rejects
   * (`data-invalid`) if data cannot be read.
   */
  until(position: Position): Promise<void> | undefined;
  /**
   * The batch at this position, valid until `until` is asked for another one. Undefined if its
   * phase reads no data.
   */
  at(position: Position): Found;
}

/**
 * Cuts batches from a dataset that is in memory. `inputs`: what each phase reads. With a `sampler`,
 * `batchSize` is the largest.
 */
export function createResidentBatches(
  inputs: readonly (readonly DataInput[])[],
  dataset: Pick<Dataset, 'count' | 'fields' | 'read'>,
  { seed, batchSize }: { readonly seed: number; readonly batchSize: number },
  sampler?: PoissonSampler,
): Batches {
  const stream = createIdStream(seed, dataset.count);
  const readers = inputs.map((ofPhase) =>
    ofPhase.length === 0 ? undefined : createSampleReader(ofPhase, dataset),
  );
  return {
    bytes: batchBytes(inputs, batchSize),
    until: () => undefined,
    at({ phase, samplePosition }) {
      const reader = readers[phase];
      if (reader === undefined) return undefined;
      const poisson = sampler?.(samplePosition);
      const ids = poisson?.ids ?? stream.idsAt(samplePosition, batchSize);
      const random = poisson?.random ?? stream.randomAt(samplePosition, batchSize);
      return {
        poisson,
        gather(ranges, memory) {
          const cut = (all: Uint32Array): Uint32Array[] =>
            ranges.map(({ start, end }) => all.subarray(start, end));
          return reader.read(cut(ids), memory, cut(random));
        },
      };
    },
  };
}
