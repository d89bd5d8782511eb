/**
 * The data of a run, opened and checked against its recipe: in memory, or read ahead by a thread.
 */
import { extname } from 'node:path';
import { Worker } from 'node:worker_threads';
import {
  childEnvironment,
  createIdStream,
  type DataInput,
  dataInputsOf,
  LockstepError,
  type Logger,
  type Recipe,
} from '@lockstep/shared';
import {
  batchBytes,
  checkFields,
  checkValues,
  darkImages,
  type PlanRequest,
  type Dataset,
  type DatasetInfo,
  mediumFormatOf,
  sha256AsRead,
  sha256ToCompare,
  loadDataset,
  readsPackedRows,
  sentenceOf,
  type Split,
  type TableChoices,
  type StoredData,
  UnfitDataError,
} from '@lockstep/data/core';
import type { Plan } from '../core/plan.ts';
import type { Options } from '../../options/option-table.ts';
import type { PoissonBatch, PoissonSampler } from '../privacy/mechanism.ts';
import { type Batches, createResidentBatches, tableOf } from './batches.ts';
import type { ThreadAnswer, ThreadData, ThreadRequest } from './data-thread.ts';
import { fileMarksOf } from './file-marks.ts';
import { countSlots, createReadAhead } from './read-ahead.ts';

export interface OpenData extends DatasetInfo {
  /** SHA-256 of the data's files: workers that read them too have the same. */
  readonly filesSha256: string;
  /** Hashes by which a private run detects that its `--init-from` was trained on the same files. */
  readonly fileMarks?: readonly string[];
  /** The decisions that were made when the data was opened. */
  readonly decisions?: Dataset['decisions'];
  readonly chats?: Dataset['chats'];
  readonly hasTestSplit?: boolean | undefined;
  /** A warning that the data has non-finite values. Undefined until one has been read. */
  flaw(): string | undefined;
  batches(plan: Pick<Plan, 'run' | 'phases'>, sampler?: PoissonSampler): Batches;
  close(): Promise<void>;
}

export interface ReadOptions {
  readonly request: PlanRequest;
  readonly recipe: Recipe;
  readonly seed: number;
  /** The most samples in a batch. */
  readonly batchSize: number;
  /** Whether a SHA-256 that is known from an earlier run is computed again. */
  readonly recompute: boolean;
  readonly log: Logger;
}

/**
 * The batch size is a function, since it depends on the number of samples, which is known only once
 * the data is open.
 */
export type OpenDataOptions = Omit<ReadOptions, 'batchSize'> & {
  readonly batchSizeFor: (samples: number) => number;
};

/** The flags that say how a table is read. */
export type TableFlags = Pick<Options, 'target' | 'set' | 'columns' | 'sheet' | 'decimal'>;

/** The flags that a request for data takes as they are. */
const requestFlags = [
  'pictureSize',
  'fields',
  'holdOut',
  'tokenizer',
  'folders',
  'include',
  'exclude',
  'splits',
  'labels',
  'captions',
  'encoding',
  'groupBy',
  'skipUnusable',
] as const;
type RequestFlags = Pick<Options, (typeof requestFlags)[number]>;

/** The flags that say which data is read, and how. */
export type DataFlags = TableFlags & RequestFlags & Pick<Options, 'data' | 'epsilon'>;

/**
 * Builds the request that opens the data of a run with these options. `stored`: what a run that
 * has begun keeps about it.
 */
export function requestOf(
  options: DataFlags,
  split: Split,
  recipe?: Recipe,
  stored?: StoredData,
): PlanRequest {
  return {
    path: options.data,
    split,
    ...(Object.fromEntries(requestFlags.map((name) => [name, options[name]])) as RequestFlags),
    isPrivate: options.epsilon === undefined ? undefined : true,
    stored,
    table: tableChoicesOf(options),
    recipe: recipe && { name: recipe.name, data: recipe.data, real: recipe.real },
  };
}

/**
 * The options on tables. `hasTarget`: whether the recipe predicts a column, which a stored run has
 * in its spec.
 */
export function tableChoicesOf(
  { target, set = [], columns, sheet, decimal }: TableFlags,
  hasTarget = false,
): TableChoices {
  const predict =
    set.findLast((each) => each.startsWith('predict='))?.slice('predict='.length) || undefined;
  return { hasTarget, isPreferred: hasTarget, target: target ?? predict, columns, sheet, decimal };
}

/**
 * Batches of at least this size are prefetched even from data in memory: gathering samples takes a
 * millisecond for each MB, during which all workers of a star would wait. Smaller batches do not
 * justify a thread and its second copy of the data. Nor does data that workers can keep
 * (`tableOf`).
 */
const leastReadAheadBytes = 2 ** 20;

/**
 * Opens the data of a run, and checks it against the recipe. Throws `data-invalid`: nothing stays
 * open then.
 */
export async function openData({ batchSizeFor, ...opening }: OpenDataOptions): Promise<OpenData> {
  const { request, recipe, recompute, log } = opening;
  const dataset = await loadDataset(request, { recompute, logLine: log.info });
  try {
    const reading = { ...opening, batchSize: batchSizeFor(dataset.count) };
    for (const decision of dataset.decisions ?? [])
      if (decision.isObvious !== true)
        log[decision.isWarning === true ? 'warn' : 'info'](sentenceOf(decision));
    for (const note of dataset.notes ?? []) log.info(note);
    checkFields(recipe, dataset);
    const inputs = recipe.phases.map((phase) => dataInputsOf(recipe, phase));
    const fileMarks = await fileMarksOf(dataset.paths);
    const { flaw, onMessage } = listener(log);
    const isReadAhead =
      !dataset.isResident ||
      (batchBytes(inputs, reading.batchSize) >= leastReadAheadBytes &&
        (request.isPrivate === true || tableOf(inputs, dataset) === undefined));
    const open = isReadAhead ? openInThread : openResident;
    const { sha256, ...opened } = await open(dataset, inputs, reading, onMessage);
    const { source, count, expectedCount, fields, decisions, chats, hasTestSplit } = dataset;
    const facts = { source, count, expectedCount, fields, decisions, chats, hasTestSplit };
    return {
      ...facts,
      ...opened,
      fileMarks,
      flaw,
      filesSha256: sha256ToCompare(dataset, sha256),
      sha256: sha256AsRead(sha256, dataset, inputs.flat()),
    };
  } finally {
    // The thread opens the files again.
    dataset.close();
  }
}

/**
 * Describes the data of a trained run, if it is still there. `sha256`: as the run has recorded it.
 */
export async function openFields(
  request: PlanRequest | undefined,
  sha256: string,
): Promise<OpenData> {
  // Chats would all be tokenized, and media decoded, for nothing.
  const opening =
    request === undefined || readsPackedRows(request.recipe) || mediumFormatOf(request.recipe ?? {})
      ? undefined
      : loadDataset(request);
  const dataset = await opening?.catch((error: unknown) => {
    if (error instanceof LockstepError && error.code === 'data-invalid') return undefined;
    throw error;
  });
  dataset?.close();
  const { source = 'data that is no longer there', count = 0, fields = [] } = dataset ?? {};
  const batches = (): never => {
    throw new Error('The data of a trained run is not open for reading');
  };
  return {
    source,
    count,
    fields,
    sha256,
    filesSha256: sha256,
    flaw: () => undefined,
    batches,
    close: async () => {},
  };
}

/** `sha256`: that of the data's files. */
type BatchSource = Pick<OpenData, 'sha256' | 'batches' | 'close'>;

async function openResident(
  dataset: Dataset,
  inputs: readonly (readonly DataInput[])[],
  { recipe, seed, batchSize, log }: ReadOptions,
  onMessage: DataMessageHandler,
): Promise<BatchSource> {
  const flawed = (sentence: string): void => onMessage(sentence, 'flaw');
  for (const remark of checkValues(recipe.name, inputs.flat(), dataset, flawed)) log.warn(remark);
  const warning = darkImages(inputs.flat(), dataset);
  if (warning !== undefined) log.warn(warning);
  return {
    sha256: dataset.computeSha256(),
    batches: (_, sampler) => createResidentBatches(inputs, dataset, { seed, batchSize }, sampler),
    close: async () => {},
  };
}

async function openInThread(
  dataset: Dataset,
  inputs: readonly (readonly DataInput[])[],
  reading: ReadOptions,
  onMessage: DataMessageHandler,
): Promise<BatchSource> {
  const slots = countSlots(batchBytes(inputs, reading.batchSize));
  const { thread, memories, sha256 } = await readInThread(reading, inputs, slots, onMessage);
  const read = async (phase: number, position: number, slot: number, poisson?: PoissonBatch) => {
    const chosen = poisson && { ids: poisson.ids, random: poisson.random };
    await thread.ask({ do: 'read', phase, position, slot, chosen });
  };
  return {
    sha256,
    batches(plan, sampler) {
      const batches = createReadAhead(inputs, plan, memories, read, sampler);
      const { seed, batchSize } = reading;
      const at: Batches['at'] = (cursor) => {
        const batch = batches.at(cursor);
        const ids = (): Uint32Array =>
          createIdStream(seed, dataset.count).idsAt(cursor.samplePosition, batchSize);
        return batch && { ...batch, ids };
      };
      return { ...batches, at };
    },
    close: thread.close,
  };
}

/**
 * Starts a thread that reads the data, and has it check the data first. Comes with memory for
 * `slots` batches that it can read there.
 */
export async function readInThread(
  { request, recipe, seed, batchSize, recompute }: ReadOptions,
  inputs: readonly (readonly DataInput[])[],
  slots: number,
  onMessage: DataMessageHandler,
) {
  const bytes = batchBytes(inputs, batchSize);
  const memories = Array.from(
    { length: slots },
    () => new Uint8Array(new SharedArrayBuffer(bytes)),
  );
  const thread = startThread(
    { request, recipe: recipe.name, inputs, seed, batchSize, memories },
    onMessage,
  );
  try {
    return { thread, memories, sha256: (await thread.ask({ do: 'verify', recompute }))! };
  } catch (error) {
    await thread.close();
    throw error;
  }
}

/** Logs the data's warnings and notices. There may be many flaws, so only the first is logged. */
function listener(log: Logger) {
  let flaw: string | undefined;
  const onMessage: DataMessageHandler = (sentence, kind) => {
    if (kind !== 'flaw') return log[kind === 'warning' ? 'warn' : 'info'](sentence);
    if (flaw === undefined) log.warn(sentence);
    flaw ??= sentence;
  };
  return { flaw: () => flaw, onMessage };
}

/**
 * Called with each log message of the data thread. `kind` is undefined for notices about slow work.
 */
export type DataMessageHandler = (sentence: string, kind?: 'warning' | 'flaw') => void;

function startThread(workerData: ThreadData, onMessage: DataMessageHandler) {
  // data-thread.ts in the sources, data-thread.js in dist.
  const thread = new Worker(
    new URL(`data-thread${extname(new URL(import.meta.url).pathname)}`, import.meta.url),
    { workerData, env: childEnvironment() },
  );
  // Answers come in the order of the requests.
  const waiting: {
    resolve: (sha256: string | undefined) => void;
    reject: (error: unknown) => void;
  }[] = [];
  let ended: unknown;
  let isClosing = false;
  const end = (error: unknown): void => {
    ended ??= error;
    for (const { reject } of waiting.splice(0)) reject(ended);
  };
  thread.on('message', (answers: readonly ThreadAnswer[]) => answers.forEach(take));
  function take(answer: ThreadAnswer): void {
    if ('sentence' in answer) return onMessage(answer.sentence, answer.kind);
    const { resolve, reject } = waiting.shift()!;
    // While it is closed, the process must not end before that is done.
    if (waiting.length === 0 && !isClosing) thread.unref();
    if (answer.done) return resolve(answer.sha256);
    if (answer.isUnfit === true) return reject(new UnfitDataError(answer.reason));
    reject(
      answer.code === undefined
        ? new Error(answer.reason)
        : new LockstepError(answer.code, answer.reason),
    );
  }
  /** Requests that are made at once travel together, since a message costs more than a small batch. */
  const unsent: ThreadRequest[] = [];
  thread.on('error', end);
  thread.on('exit', () => end(new Error('The thread that reads data has ended')));
  return {
    /**
     * Has the thread carry out a request. Resolves with the SHA-256 of the data, if the request was
     * to verify them.
     */
    ask: (request: ThreadRequest) =>
      new Promise<string | undefined>((resolve, reject) => {
        if (ended !== undefined) return reject(ended);
        // The process lives as long as an answer is expected.
        thread.ref();
        waiting.push({ resolve, reject });
        if (unsent.push(request) === 1) queueMicrotask(() => thread.postMessage(unsent.splice(0)));
      }),
    async close(): Promise<void> {
      isClosing = true;
      thread.ref();
      await thread.terminate();
    },
  };
}
