/** A bucket in memory, and a run that is mirrored to it without training. */
import { appendFile, readFile } from 'node:fs/promises';
import { Readable } from 'node:stream';
import {
  type Clock,
  LockstepError,
  printed,
  type RunBases,
  sha256,
  type UserMessage,
} from '@lockstep/shared';
import { migrateConfig } from '../../migrate/index.ts';
import type { ConfigFile } from '../../options/resolve-options.ts';
import type { Checkpoint } from '../checkpoint/header.ts';
import { exampleCheckpoint } from '../checkpoint/testing.ts';
import { carryOut } from '../lifecycle/carry-out.ts';
import { readStart } from '../lifecycle/read-start.ts';
import { openStores } from '../lifecycle/stores.ts';
import { surveyDirectory } from '../lifecycle/survey.ts';
import {
  createRunDirectory,
  holdsRun,
  recoverTemporaries,
  resumeRunDirectory,
} from '../run/run-directory.ts';
import type { Bucket } from './bucket.ts';
import { markerFolder } from './markers.ts';
import { surveyBucket } from './survey.ts';

export type MemoryBucket = ReturnType<typeof memoryBucket>;

export function memoryBucket() {
  const objects = new Map<string, Buffer>();
  const bucket = {
    url: 's3://memory',
    objects,
    requests: [] as string[],
    sentBytes: 0,
    /** Stands between a request and its effect: it may delay, drop or fail it. */
    network: async (_request: string, arrive: () => void): Promise<void> => arrive(),
    list: async (folder = '') =>
      [...objects]
        .filter(([name]) => name.startsWith(folder))
        .map(([name, bytes]) => ({ name, bytes: bytes.length, tag: sha256(bytes) })),
    async put(
      name: string,
      source: string | Uint8Array,
      start: number,
      end: number,
    ): Promise<void> {
      const bytes = (
        typeof source === 'string' ? await readFile(source) : Buffer.from(source)
      ).subarray(start, end);
      bucket.requests.push(`put ${name}`);
      bucket.sentBytes += bytes.length;
      await bucket.network(`put ${name}`, () => objects.set(name, bytes));
    },
    async create(name: string, bytes: Uint8Array): Promise<boolean> {
      bucket.requests.push(`create ${name}`);
      let isNew = false;
      await bucket.network(`create ${name}`, () => {
        isNew = !objects.has(name);
        if (isNew) objects.set(name, Buffer.from(bytes));
      });
      return isNew;
    },
    holds: async ({ bytes, tag }: { bytes: number; tag: string }, path: string, start: number) =>
      sha256((await readFile(path)).subarray(start, start + bytes)) === tag,
    get: async (name: string) => Readable.from([objects.get(name)!]),
    async remove(name: string): Promise<void> {
      bucket.requests.push(`remove ${name}`);
      await bucket.network(`remove ${name}`, () => objects.delete(name));
    },
  };
  return bucket satisfies Bucket;
}

/** The error of a bucket whose store answers a request with 403, and this code. */
export function refusalOf(request: string, name = 'AccessDenied'): LockstepError {
  const cause = { name, $metadata: { httpStatusCode: 403 } };
  return new LockstepError('disk', `Cannot ${request}.`, { cause });
}

/** The steps of the checkpoints that have a header in the bucket, ascending. Throws if one is torn. */
export function stepsIn({ objects: all }: MemoryBucket): number[] {
  const objects = new Map([...all].filter(([name]) => !all.get(markerFolder + name)?.length));
  const steps = [...objects].flatMap(([name, bytes]) => {
    if (!/^checkpoints\/.*\/checkpoint\.json$/.test(name)) return [];
    const { files, cursor } = JSON.parse(bytes.toString()) as Pick<Checkpoint, 'cursor'> & {
      files: Record<string, { sha256: string }>;
    };
    for (const [file, expected] of Object.entries(files))
      if (sha256(objects.get(name.replace('checkpoint.json', file)) ?? '') !== expected.sha256)
        throw new Error(`${name} is in the bucket without its ${file}`);
    return [cursor.step];
  });
  return steps.toSorted((a, b) => a - b);
}

interface RunOptions {
  readonly keep?: number;
  readonly keepOlder?: number;
  readonly freeBytes?: () => Promise<number>;
  readonly attempt?: number;
  /** A step whose checkpoint is kept, as the best. */
  readonly spared?: number;
  /** As `--step`. */
  readonly backTo?: number | undefined;
  readonly bases?: RunBases;
  readonly clock?: Clock;
}

/** Starts or resumes a run, as a coordinator does. */
export async function openMirroredRun(path: string, bucket: Bucket, options: RunOptions = {}) {
  const { keep = 1, keepOlder = 0, attempt = 1, spared, backTo, ...others } = options;
  const warnings: string[] = [];
  const log = {
    info() {},
    warn: (sentence: UserMessage | string) => void warnings.push(printed(sentence)),
  };
  if (!(await holdsRun(path))) await (await createRunDirectory(path, configWith({}))).close();
  await recoverTemporaries(path);
  const surveyed = await surveyBucket(bucket);
  const request = {
    step: backTo,
    attempt,
    totalSteps: 1e6,
    evaluateEvery: undefined,
    first: {},
    typed: {},
  };
  const resumed = await readStart(await surveyDirectory(path), surveyed, request, log.warn);
  const { rollbacks } = resumed.decision.record;
  let step = resumed.latest?.checkpoint.cursor.step ?? 0;
  const directory = await resumeRunDirectory(path, step, {});
  const stores = await openStores({ path, ...resumed.decision }, surveyed, {
    keep,
    keepOlder,
    log,
    ...others,
  });
  const mirror = stores.mirror!;
  await directory.recordStart({});
  await carryOut(directory, resumed, configWith({ rollbacks })).catch(async (error: unknown) => {
    await directory.close();
    throw error;
  });
  mirror.start();
  return {
    mirror,
    warnings,
    step: (): number => step,
    /** Records some steps, with a preview and a checkpoint. Runs that went back get other weights. */
    async train(steps: number, roundsIntoStep: 0 | 1 = 0): Promise<void> {
      for (const end = step + steps; step < end;)
        directory.appendLoss({ step: (step += 1), images: step });
      await directory.writePreview(step, 'png', Buffer.from(`preview ${step}`));
      await appendFile(directory.logPath, `step ${step}\n`);
      await directory.flush();
      await directory.history.follow(step);
      const length = 4 + rollbacks.length;
      await mirror.store.write(exampleCheckpoint(step, roundsIntoStep, length), {
        taken() {},
        signal: new AbortController().signal,
        spare: () => (spared === undefined ? [] : [spared]),
        history: async () => directory.history.encode(),
      });
    },
    /** Ends the process, whatever is under way. */
    async kill(): Promise<void> {
      mirror.close();
      await mirror.settled();
      await directory.close();
    },
  };
}

export function refuseDeletions(bucket: MemoryBucket): void {
  bucket.remove = (name) => Promise.reject(refusalOf(`delete ${name}`));
}

/** The least config.json in today's form. */
function configWith(about: object): ConfigFile {
  return migrateConfig({ about: { runId: 'run', ...about } }) as ConfigFile;
}
