/**
 * The thread that reads data which is not in memory. Disks, decoders and a person's own dataset may
 * block here.
 */
import { parentPort, workerData } from 'node:worker_threads';
import { type DataInput, type ErrorCode, LockstepError } from '@lockstep/shared';
import {
  cachedSha256,
  checkValues,
  createIdStream,
  createSampleReader,
  darkImages,
  type PlanRequest,
  loadDataset,
  UnfitDataError,
} from '@lockstep/data/core';

export interface ThreadData {
  readonly request: PlanRequest;
  readonly recipe: string;
  readonly inputs: readonly (readonly DataInput[])[];
  readonly seed: number;
  readonly batchSize: number;
  /** Shared memory to which the thread writes batches: one for each batch that is kept. */
  readonly memories: readonly Uint8Array[];
}

/** The samples of a private run's batch, which do not follow from the seed. */
type PrivateBatch = Readonly<Record<'ids' | 'random', Uint32Array>>;

export type ThreadRequest =
  | { readonly do: 'verify'; readonly recompute: boolean }
  /**
   * Read a batch of the training data into the memory with index `slot` or, with `rows`, so many
   * samples from sample `position` on.
   */
  | {
      readonly do: 'read';
      readonly phase: number;
      readonly position: number;
      readonly slot: number;
      readonly rows?: number;
      readonly chosen?: PrivateBatch | undefined;
    };

export type ThreadAnswer =
  | { readonly sentence: string; readonly kind?: 'warning' | 'flaw' }
  | { readonly done: true; readonly sha256?: string }
  /** The request to the data thread has failed. `code` is absent for a bug. */
  | {
      readonly done: false;
      readonly code?: ErrorCode;
      readonly isUnfit?: boolean;
      readonly reason: string;
    };

const { request, recipe, inputs, seed, batchSize, memories } = workerData as ThreadData;
/** Answers that are ready within so long a time travel together. */
const longestUnsentMs = 1;
const unsent: ThreadAnswer[] = [];
let sentMs = 0;
function post(answer: ThreadAnswer, mayWait = false): void {
  unsent.push(answer);
  if (mayWait && performance.now() < sentMs + longestUnsentMs) return;
  parentPort!.postMessage(unsent.splice(0));
  sentMs = performance.now();
}
const flawed = (sentence: string): void => post({ sentence, kind: 'flaw' });
const opening = loadDataset(request).then((dataset) => ({
  dataset,
  stream: createIdStream(seed, dataset.count),
  readers: inputs.map((ofPhase) => createSampleReader(ofPhase, dataset, flawed)),
}));
// A failure is reported later, as the answer to the first request.
opening.catch(() => {});

async function carryOut(asked: ThreadRequest): Promise<string | undefined> {
  const { dataset, stream, readers } = await opening;
  if (asked.do === 'read') {
    const { phase, position, slot, rows, chosen } = asked;
    const { ids, random } =
      chosen ??
      (rows === undefined
        ? { ids: stream.idsAt(position, batchSize), random: stream.randomAt(position, batchSize) }
        : { ids: Uint32Array.from({ length: rows }, (_, index) => position + index) });
    readers[phase]!.read([ids], memories[slot]!, random && [random]);
    return undefined;
  }
  const sha256 = cachedSha256(dataset, asked.recompute, (sentence) => post({ sentence }));
  const remarks = checkValues(recipe, inputs.flat(), dataset, flawed);
  // A test split may lack classes.
  if (request.split === 'train')
    for (const sentence of remarks) post({ sentence, kind: 'warning' });
  const warning = darkImages(inputs.flat(), dataset);
  if (warning !== undefined) post({ sentence: warning, kind: 'warning' });
  return sha256;
}

async function answer(asked: ThreadRequest): Promise<ThreadAnswer> {
  try {
    const sha256 = await carryOut(asked);
    return sha256 === undefined ? { done: true } : { done: true, sha256 };
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    return error instanceof LockstepError
      ? { done: false, code: error.code, isUnfit: error instanceof UnfitDataError, reason }
      : { done: false, reason };
  }
}

let queue = Promise.resolve();
parentPort!.on('message', (requests: readonly ThreadRequest[]) => {
  queue = queue.then(async () => {
    // The first answer never waits: a round may be waiting for it.
    for (const [index, asked] of requests.entries())
      post(await answer(asked), index > 0 && index < requests.length - 1);
  });
});
