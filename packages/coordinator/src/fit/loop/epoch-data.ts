/** The batches of each epoch, from tensors or from a dataset, in the order that TF.js has. */
import { setImmediate } from 'node:timers/promises';
import { type LayersModel, LockstepError, permutation, streams, type Tf } from '@lockstep/shared';
import { warnOnce } from '../script/notices.ts';
import {
  readBatch,
  type Reading,
  readTensors,
  type Rows,
  sampleBytesOf,
  sliceRows,
} from '../script/rows.ts';

export type Batches = Iterable<Rows> | AsyncIterable<Rows>;

export interface EpochData {
  /** The `params` that callbacks get, in TF.js's terms: null where it is not known. */
  readonly params: Readonly<Record<'samples' | 'batchSize' | 'steps', number | null>>;
  /** The number of batches after which an epoch is complete; undefined if the data decides. */
  readonly batchCount: number | undefined;
  /** All samples, if they come from tensors. */
  readonly rows: Rows | undefined;
  /** The batches of the next epoch, which begins after so many steps of the model. */
  batches(steps: number): Batches;
  /** Whether the code of a dataset is making a batch for training. */
  readonly isReading: () => boolean;
  /** Leaves out an epoch with so many batches. */
  skip(batchCount: number): Promise<void>;
  readonly validation: (() => Batches) | undefined;
}

export interface Dataset {
  readonly size?: number | null;
  iterator(): Promise<DatasetIterator>;
}

export interface DatasetIterator {
  next(): Promise<{ readonly done?: boolean | undefined; readonly value: unknown }>;
}

export function checkCount(name: string, value: unknown): void {
  if (!Number.isInteger(value) || (value as number) < 1)
    throw new LockstepError(
      'usage',
      `${name} must be a whole number above 0, not ${String(value)}.`,
    );
}

export function* inBatches(rows: Rows, batchSize: number): Iterable<Rows> {
  for (let start = 0; start < rows.ids.length; start += batchSize)
    yield sliceRows(rows, start, start + batchSize);
}

export function readValidation(
  tf: Tf,
  model: LayersModel,
  pair: readonly unknown[],
): Promise<Rows> {
  if (pair.length !== 2)
    throw new LockstepError(
      'usage',
      'validationData must be [x, y]: TensorFlow.js has no sample weights.',
    );
  return readTensors(tf, model, pair);
}

/** `seed`: that of shuffling; undefined for samples in their order. */
export function tensorEpochs(
  rows: Rows,
  held: Rows | undefined,
  batchSize: number,
  seed: number | undefined,
): EpochData {
  const samples = rows.ids.length;
  const idsAt = (steps: number): Uint32Array =>
    seed === undefined ? rows.ids : permutation(seed, streams.permutation, steps, samples);
  return {
    params: { samples, batchSize, steps: null },
    batchCount: Math.ceil(samples / batchSize),
    rows,
    batches: (steps) => inBatches({ ...rows, ids: idsAt(steps) }, batchSize),
    isReading: () => false,
    skip: async () => {},
    validation: held && (() => inBatches(held, batchSize)),
  };
}

/** Yields the next batches of an iterator as it gives them: `count` of them, or all. */
async function* valuesOf(
  opening: Promise<DatasetIterator>,
  count: number | undefined,
): AsyncIterable<unknown> {
  const iterator = await opening;
  for (let taken = 0; taken < (count ?? Infinity);) {
    const { done, value } = await iterator.next();
    if (done === true && count !== undefined)
      return warnOnce(
        `A dataset has ended before it gave ${count} batches. Call repeat() on the dataset, or ask for fewer batches.`,
      );
    // An iterator may give its last batch together with `done`.
    if (value !== null && value !== undefined) {
      taken += 1;
      yield value;
    }
    if (done === true) return;
  }
}

export async function* readDataset(
  tf: Tf,
  model: LayersModel,
  opening: Promise<DatasetIterator>,
  count: number | undefined,
  reading: Reading = {},
): AsyncIterable<Rows> {
  let { hasHead = false } = reading;
  for await (const value of valuesOf(opening, count)) {
    yield await readBatch(tf, model, value, { ...reading, hasHead });
    hasHead = false;
    // The run shares this thread, and must get to answer its workers.
    await setImmediate();
  }
}

type DatasetReading = Reading & Pick<EpochData, 'batchCount' | 'validation'>;

export async function datasetEpochs(
  tf: Tf,
  model: LayersModel,
  dataset: Dataset,
  { batchCount, validation, ...reading }: DatasetReading,
): Promise<EpochData> {
  // TF.js opens one iterator in any case, which counts where each has another seeded order.
  const lasting = await dataset.iterator();
  let pendingReads = 0;
  const open = async (): Promise<DatasetIterator> => {
    const iterator = batchCount === undefined ? await dataset.iterator() : lasting;
    return {
      async next() {
        pendingReads += 1;
        try {
          return await iterator.next();
        } finally {
          // `prefetch` reads on in microtasks, which all run before the next tick.
          process.nextTick(() => (pendingReads -= 1));
        }
      },
    };
  };
  return {
    params: {
      samples: null,
      batchSize: null,
      steps: batchCount ?? (Number.isFinite(dataset.size) ? dataset.size! : null),
    },
    batchCount,
    rows: undefined,
    batches: () => readDataset(tf, model, open(), batchCount, reading),
    isReading: () => pendingReads > 0,
    async skip(count) {
      const opening = open();
      await opening;
      if (batchCount !== undefined)
        for await (const value of valuesOf(opening, count)) tf.dispose(value as never);
    },
    validation,
  };
}

/** Most bytes and most batches of a dataset that are read ahead for one request. */
const groupBytes = 2 ** 26;
const groupBatches = 256;

/**
 * Joins batches to groups, for each of which the model can be lent. `isAlone` says before each
 * batch whether it is to be a group of its own. All other batches of tensors are one group.
 */
export async function* inGroups(
  batches: Batches,
  isAlone: () => boolean,
): AsyncGenerator<Rows[], undefined> {
  const isRead = Symbol.asyncIterator in batches;
  let group = [] as Rows[];
  let bytes = 0;
  for await (const rows of batches) {
    group.push(rows);
    bytes += rows.ids.length * sampleBytesOf(rows.fields);
    if (!isAlone() && !(isRead && (bytes >= groupBytes || group.length >= groupBatches))) continue;
    yield group;
    group = [];
    bytes = 0;
  }
  if (group.length > 0) yield group;
}
