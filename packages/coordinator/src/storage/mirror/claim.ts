/**
 * Lets only one coordinator write to a prefix. Each one that starts creates the next numbered claim,
 * by a conditional write, and looks for a later one before it changes an object. Nothing expires, so
 * a coordinator never waits for one whose machine is gone.
 */
import { randomBytes } from 'node:crypto';
import { hostname } from 'node:os';
import { text } from 'node:stream/consumers';
import { LockstepError, type Logger, objectIn } from '@lockstep/shared';
import { type Bucket, isRefused, type StoredObject } from './bucket.ts';
import { claimFolder } from './markers.ts';

/** The cause of the error of a coordinator that has lost its prefix to another. */
export class Overtaken extends Error {}

const claimName = (number: number): string => `${claimFolder}${number}`;

const numbersIn = (objects: readonly StoredObject[]): number[] =>
  objects
    .filter(({ name }) => name.startsWith(claimFolder))
    .map(({ name }) => Number(name.slice(claimFolder.length)))
    .filter(Number.isSafeInteger);

/** Makes the function that lists the claims. A policy may allow listing nothing but the whole prefix. */
function createListing(bucket: Bucket, log: Pick<Logger, 'warn'>): () => Promise<number[]> {
  let hasWarned = false;
  return () =>
    bucket.list(claimFolder).then(numbersIn, (error: unknown) => {
      if (!isRefused(error)) throw error;
      if (!hasWarned)
        log.warn(
          `${error.message} Until that works, this coordinator would not notice a second one.`,
        );
      hasWarned = true;
      return [];
    });
}

/** `surveyed`: what the bucket held when this coordinator decided that it may write there. */
export function createClaim(
  bucket: Bucket,
  surveyed: readonly StoredObject[],
  log: Pick<Logger, 'info' | 'warn'>,
) {
  const former = numbersIn(surveyed);
  const own = former.reduce((highest, number) => Math.max(highest, number), 0) + 1;
  const content = JSON.stringify({
    host: hostname(),
    pid: process.pid,
    token: randomBytes(16).toString('hex'),
  });
  let loss: LockstepError | undefined;
  let looking: Promise<number[]> | undefined;
  const listClaims = createListing(bucket, log);

  /** The text of a claim; empty for a key that may not read. */
  const read = (number: number): Promise<string> =>
    bucket
      .get(claimName(number))
      .then(text, (error: Error) => (isRefused(error) ? '' : Promise.reject(error)));

  async function yieldTo(number: number): Promise<never> {
    const { host, pid } = objectIn(await read(number).catch(() => '')) ?? {};
    const who =
      typeof host === 'string' ? ` (process ${Number(pid)} on ${host.slice(0, 256)})` : '';
    throw (loss ??= new LockstepError(
      'disk',
      `Another coordinator${who} has taken ${bucket.url} over, so this one writes nothing more there.`,
      { cause: new Overtaken() },
    ));
  }
  /** Throws if a later coordinator has a claim. Resolves with whether this one's number is taken. */
  async function confirm(): Promise<boolean> {
    if (loss !== undefined) throw loss;
    // Uploads that begin together share one request.
    looking ??= listClaims().finally(() => (looking = undefined));
    const numbers = await looking;
    const isTaken = numbers.includes(own);
    // A lower number is later too, if somebody has emptied the prefix.
    const later = numbers.find((number) => number > own || (!isTaken && !former.includes(number)));
    return later === undefined ? isTaken : yieldTo(later);
  }
  async function create(): Promise<boolean> {
    const bytes = Buffer.from(content);
    return bucket.create(claimName(own), bytes).catch(async (error: unknown) => {
      if (!isRefused(error)) throw error;
      await bucket.put(claimName(own), bytes, 0, bytes.length);
      log.info(
        `${bucket.url} takes no conditional writes, so two coordinators that start in the same moment would not notice each other.`,
      );
      return true;
    });
  }
  return {
    confirm,
    /** Claims the prefix, and may be repeated after a failure. Throws `disk`. */
    async take(): Promise<void> {
      const isCreated = !(await confirm()) && (await create());
      // The claim may be this process's own, from a request whose answer was lost.
      if (!isCreated && (await read(own)) !== content) await yieldTo(own);
      // Former claims do no harm, so a key need not be able to delete them.
      for (const number of former.slice(0, 2))
        await bucket.remove(claimName(number)).catch(() => {});
    },
  };
}
