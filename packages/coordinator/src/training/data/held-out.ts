/**
 * The splits that a recipe's evaluations go through, in the order of their samples: in memory, or
 * read by a thread for each evaluation.
 */
import {
  type DataInput,
  dataInputsOf,
  type EvaluationSpec,
  sampleBlocks,
  sampleBytes,
} from '@lockstep/shared';
import {
  batchBytes,
  checkFields,
  checkValues,
  createSampleReader,
  type Dataset,
  openDataset,
} from '@lockstep/data';
import type { EvaluationBatch } from '../core/cursor.ts';
import type { Batch, Batches } from './batches.ts';
import { type ReadOptions, readInThread } from './open-data.ts';
import { batchIn } from './read-ahead.ts';

export interface HeldOut extends Batches<EvaluationBatch, Batch> {
  /** Number of samples in the split of each evaluation. */
  readonly counts: readonly number[];
  close(): Promise<void>;
}

type Readable = Pick<Dataset, 'count' | 'fields' | 'read'>;

type Source = Omit<HeldOut, 'counts' | 'bytes'> & { readonly count: number };

/**
 * Opens and checks the data that evaluations read. Throws `data-invalid`: nothing stays open then.
 */
export async function openHeldOut(
  evaluations: readonly EvaluationSpec[],
  reading: ReadOptions,
): Promise<HeldOut> {
  const inputs = evaluations.map((evaluation) => dataInputsOf(reading.recipe, evaluation));
  const sources: Source[] = [];
  const close = async (): Promise<void> =>
    void (await Promise.all(sources.map((source) => source.close())));
  try {
    for (const [index, { split = 'test' }] of evaluations.entries())
      sources.push(
        await openSource(inputs[index]!, { ...reading, request: { ...reading.request, split } }),
      );
  } catch (error) {
    await close();
    throw error;
  }
  return { ...joined(sources), bytes: batchBytes(inputs, reading.batchSize), close };
}

/**
 * Cuts batches for evaluations from datasets that are in memory. `inputs`: what each evaluation
 * reads of its dataset.
 */
export function createResidentHeldOut(
  inputs: readonly (readonly DataInput[])[],
  datasets: readonly Readable[],
  batchSize: number,
): Omit<HeldOut, 'close'> {
  return {
    ...joined(datasets.map((dataset, index) => residentSource(dataset, inputs[index]!))),
    bytes: batchBytes(inputs, batchSize),
  };
}

function joined(sources: readonly Omit<Source, 'close'>[]): Omit<HeldOut, 'bytes' | 'close'> {
  return {
    counts: sources.map(({ count }) => count),
    until: (batch) => sources[batch.evaluation]!.until(batch),
    at: (batch) => sources[batch.evaluation]!.at(batch),
  };
}

async function openSource(inputs: readonly DataInput[], reading: ReadOptions): Promise<Source> {
  const dataset = await openDataset(reading.request);
  try {
    for (const note of dataset.notes ?? []) reading.say(note);
    checkFields(reading.recipe, dataset, inputs);
    if (!dataset.isResident) return await openInThread(dataset, inputs, reading);
    checkValues(reading.recipe.name, inputs, dataset, (flaw) => reading.say(flaw, true));
    return { ...residentSource(dataset, inputs), close: async () => {} };
  } finally {
    dataset.close();
  }
}

function residentSource(dataset: Readable, inputs: readonly DataInput[]): Omit<Source, 'close'> {
  const reader = createSampleReader(inputs, dataset);
  return {
    count: dataset.count,
    until: () => undefined,
    at: ({ start }) => ({
      gather: (ranges, memory) =>
        reader.read(
          ranges.map((rows) =>
            Uint32Array.from(
              { length: rows.end - rows.start },
              (_, index) => start + rows.start + index,
            ),
          ),
          memory,
        ),
    }),
  };
}

async function openInThread(
  dataset: Dataset,
  inputs: readonly DataInput[],
  reading: ReadOptions,
): Promise<Source> {
  const { thread, memories } = await readInThread(reading, [inputs], 1, (sentence, kind) =>
    reading.say(sentence, kind !== undefined),
  );
  /** Index in the split of the first sample of the batch in memory; -1 while there is none. */
  let held = -1;
  return {
    count: dataset.count,
    until({ start, count }) {
      if (held === start) return undefined;
      held = -1;
      return thread
        .ask({ do: 'read', phase: 0, position: start, slot: 0, rows: count })
        .then(() => void (held = start));
    },
    at: ({ count }) =>
      batchIn(memories[0]!.subarray(0, sampleBytes(sampleBlocks(inputs, count))), inputs, count),
    close: thread.close,
  };
}
