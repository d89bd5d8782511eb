/**
 * Objects below `s3://BUCKET/PREFIX`, on any store with Amazon's S3 protocol. Users install the
 * package @aws-sdk/client-s3 themselves, since it is as large as the coordinator. It finds
 * credentials, region and other stores in variables, ~/.aws or the machine's role.
 */
import { createHash } from 'node:crypto';
import { Readable } from 'node:stream';
import type * as Aws from '@aws-sdk/client-s3';
import { LockstepError, readAt, withFile } from '@lockstep/shared';
import { type AddressingStyle, readAddressingStyle, regionOfEnvironment } from './aws-settings.ts';

export interface StoredObject {
  readonly name: string;
  readonly bytes: number;
  /** The store's ETag. */
  readonly tag: string;
  /** When it was uploaded, in milliseconds since 1970. */
  readonly timeMs?: number | undefined;
}

/**
 * Files in an S3 store, named by paths below the prefix. Every function throws `disk` if the store
 * refuses or cannot be reached.
 */
export interface Bucket {
  readonly url: string;
  /** All files, or those in a `folder/`, without the empty objects that consoles make for folders. */
  list(folder?: string): Promise<StoredObject[]>;
  /**
   * Uploads the bytes from `start` to `end` of an array, or of a file, which may be growing; fewer if
   * it ends before.
   */
  put(name: string, source: string | Uint8Array, start: number, end: number): Promise<void>;
  /** Uploads a small object with If-None-Match; false if the store says that it exists. */
  create(name: string, bytes: Uint8Array): Promise<boolean>;
  /**
   * Whether an object has the bytes of a file from `start` on, by its tag, without a request. False
   * also where tags are no hashes of the content, as with keys from KMS.
   */
  holds(object: StoredObject, path: string, start: number): Promise<boolean>;
  get(name: string): Promise<Readable>;
  /** Deletes an object, if it is there. */
  remove(name: string): Promise<void>;
}

/**
 * How much of a file is uploaded in one request: held in memory, since the client cannot repeat a
 * stream, and hashed in one go.
 */
const defaultPartBytes = 16 * 1024 * 1024;
const maximumParts = 10_000;
/**
 * The version of @aws-sdk/client-s3 to install, which fixes those of all that it loads. Newer ones
 * need Node 22.
 */
export const clientVersion = '3.972.0';
/** How often each request is tried. A busy store answers with 503. */
const maximumAttempts = 6;

/**
 * How long a connection to the store may carry no byte. A slow upload is not silent, however long
 * it takes.
 */
const defaultSilenceMs = 20_000;
/** How often a request is tried that gets no answer. */
const maximumSilences = 2;

/**
 * The error of a store that did not answer in time. Its name is none that the client repeats a
 * request for.
 */
export class NoAnswer extends Error {
  override readonly name = 'NoAnswer';
}

/** Whether an error of a `Bucket` is the store's refusal, which asking again would not change. */
export const isRefused = (error: unknown): error is LockstepError =>
  error instanceof LockstepError && isRefusal(error.cause);

/** Whether an error of a `Bucket` is about an object in a storage class such as Glacier. */
export const isArchived = (error: unknown): error is LockstepError =>
  isRefused(error) && (error.cause as Error).name === 'InvalidObjectState';

/** The permission that each operation needs, as policies name it. */
const permissions = {
  list: 's3:ListBucket',
  download: 's3:GetObject',
  upload: 's3:PutObject',
  delete: 's3:DeleteObject',
} as const;
type Operation = keyof typeof permissions;

export async function openBucket(
  url: string,
  partBytes = defaultPartBytes,
  silenceMs = defaultSilenceMs,
): Promise<Bucket> {
  const [, bucketName = '', path = ''] = /^s3:\/\/([^/]+)\/?(.*?)\/*$/.exec(url) ?? [];
  const prefix = path === '' ? '' : `${path}/`;
  const aws = await loadClient(url);
  const client = await createClient(aws, bucketName, silenceMs);
  const at = (name: string) => ({ Bucket: bucketName, Key: prefix + name });
  const failure = (operation: Operation, name: string, error: unknown): LockstepError =>
    new LockstepError(
      'disk',
      `Cannot ${operation} s3://${bucketName}/${prefix}${name}: ${reasonOf(error, operation)}`,
      // Node's error for a malformed endpoint holds the URL, with its password.
      (error as NodeJS.ErrnoException).code === 'ERR_INVALID_URL' ? {} : { cause: error },
    );
  const asking = <T>(operation: Operation, name: string, work: () => Promise<T>): Promise<T> =>
    work().catch((error: unknown) => {
      throw failure(operation, name, error);
    });
  async function* download(name: string, body: Readable): AsyncGenerator<Uint8Array> {
    try {
      yield* body;
    } catch (error) {
      throw failure('download', name, isSilence(error) ? noAnswer(silenceMs) : error);
    }
  }
  return {
    url,
    list: (folder = '') =>
      asking('list', folder, async () => {
        const objects: StoredObject[] = [];
        const pages = aws.paginateListObjectsV2(
          { client },
          { Bucket: bucketName, Prefix: prefix + folder },
        );
        for await (const { Contents = [] } of pages)
          for (const { Key, Size = 0, ETag = '', LastModified } of Contents)
            objects.push({
              name: Key!.slice(prefix.length),
              bytes: Size,
              tag: ETag,
              timeMs: LastModified?.getTime(),
            });
        return objects.filter(({ name }) => name !== '' && !name.endsWith('/'));
      }),
    put: (name, source, start, end) =>
      reading(source, (read, size) => {
        const content = { read, start, end: Math.min(end, size), partBytes };
        return asking('upload', name, () => upload(client, at(name), content));
      }),
    create: (name, bytes) =>
      asking('upload', name, () =>
        client.putObject({ ...at(name), ...withChecksum(bytes), IfNoneMatch: '*' }).then(
          () => true,
          (error: Error) => (statusOf(error) === 412 ? false : Promise.reject(error)),
        ),
      ),
    holds: ({ bytes, tag }, path, start) =>
      reading(
        path,
        async (read) =>
          tag.replaceAll('"', '') === (await tagOf({ read, start, end: start + bytes, partBytes })),
      ),
    get: (name) =>
      asking('download', name, async () =>
        Readable.from(download(name, (await client.getObject(at(name))).Body as Readable)),
      ),
    remove: (name) => asking('delete', name, () => deleteObject(client, at(name))),
  };
}

interface ObjectAddress {
  readonly Bucket: string;
  readonly Key: string;
}

interface Content {
  readonly read: (start: number, end: number) => Promise<Uint8Array>;
  readonly start: number;
  readonly end: number;
  readonly partBytes: number;
}

function reading<T>(
  source: string | Uint8Array,
  work: (read: Content['read'], size: number) => Promise<T>,
): Promise<T> {
  if (typeof source !== 'string')
    return work(async (start, end) => source.subarray(start, end), source.length);
  return withFile(source, 'r', async (file) =>
    work((start, end) => readAt(file, start, end), (await file.stat()).size),
  );
}

const partLength = ({ start, end, partBytes }: Content): number =>
  Math.max(partBytes, Math.ceil((end - start) / maximumParts));

const md5 = (bytes: Uint8Array): Buffer => createHash('md5').update(bytes).digest();

/** A bucket with Object Lock demands a checksum, and this is the one that most stores know. */
const withChecksum = (Body: Uint8Array): { Body: Uint8Array; ContentMD5: string } => ({
  Body,
  ContentMD5: md5(Body).toString('base64'),
});

/** The ETag that `upload` gets: the MD5 of the content, or that of the MD5s of its parts. */
async function tagOf(content: Content): Promise<string> {
  const { read, start, end, partBytes } = content;
  if (end - start <= partBytes) return md5(await read(start, end)).toString('hex');
  const parts: Buffer[] = [];
  for (let from = start; from < end; from += partLength(content))
    parts.push(md5(await read(from, Math.min(end, from + partLength(content)))));
  return `${md5(Buffer.concat(parts)).toString('hex')}-${parts.length}`;
}

/** Uploads an object, in several parts where it is long: one request takes 5 GB at most. */
async function upload(client: Aws.S3, object: ObjectAddress, content: Content): Promise<void> {
  const { read, start, end, partBytes } = content;
  if (end - start <= partBytes)
    return void (await client.putObject({ ...object, ...withChecksum(await read(start, end)) }));
  const step = partLength(content);
  const { UploadId } = await client.createMultipartUpload(object);
  try {
    const Parts: Aws.CompletedPart[] = [];
    for (let from = start; from < end; from += step) {
      const PartNumber = Parts.length + 1;
      const part = withChecksum(await read(from, Math.min(end, from + step)));
      const { ETag } = await client.uploadPart({ ...object, UploadId, PartNumber, ...part });
      Parts.push({ PartNumber, ETag });
    }
    await client.completeMultipartUpload({ ...object, UploadId, MultipartUpload: { Parts } });
  } catch (error) {
    // Otherwise the parts would be stored, and paid for.
    await client.abortMultipartUpload({ ...object, UploadId }).catch(() => {});
    throw error;
  }
}

async function deleteObject(client: Aws.S3, object: ObjectAddress): Promise<void> {
  await client.deleteObject(object).catch((error: Error) => {
    // Google's store answers so for a missing object, where Amazon's reports success.
    if (error.name !== 'NoSuchKey') throw error;
  });
}

async function loadClient(url: string): Promise<typeof Aws> {
  try {
    return await import('@aws-sdk/client-s3');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ERR_MODULE_NOT_FOUND') throw error;
    const sentence = `--mirror-to ${url} needs a package that is not installed: run npm install @aws-sdk/client-s3@${clientVersion}, or drop the flag.`;
    throw new LockstepError('usage', sentence, { cause: error });
  }
}

/** An option that a client passes on to its providers of credentials. */
const rereadsFiles = { ignoreCache: true };

async function createClient(
  { S3: Client }: typeof Aws,
  bucket: string,
  silenceMs: number,
): Promise<Aws.S3> {
  // The default of Amazon's command line. Other stores know no regions.
  const region =
    regionOfEnvironment() ?? (await new Client().config.region().catch(() => 'us-east-1'));
  const style = await readAddressingStyle();
  // By default a client waits for ever.
  const requestHandler = { connectionTimeout: silenceMs, socketTimeout: silenceMs };
  const client = new Client({
    region,
    // A client's own provider reads its files once, and never recovers from a failed refresh.
    credentials: () => new Client({ region, requestHandler, ...rereadsFiles }).config.credentials(),
    followRegionRedirects: true,
    forcePathStyle: style === 'path',
    maxAttempts: maximumAttempts,
    requestHandler,
    // Other stores know no trailing checksums.
    requestChecksumCalculation: 'WHEN_REQUIRED',
    responseChecksumValidation: 'WHEN_REQUIRED',
  });
  adaptToStore(client, bucket, style);
  // Runs for each attempt. Six silences would take minutes.
  const silences = new WeakMap<object, number>();
  client.middlewareStack.add(
    (next, request) => (args) =>
      next(args).catch((error: unknown) => {
        if (!isSilence(error)) throw error;
        silences.set(request, (silences.get(request) ?? 0) + 1);
        throw silences.get(request)! < maximumSilences ? error : noAnswer(silenceMs);
      }),
    { step: 'deserialize', name: 'fewSilences', priority: 'high' },
  );
  followRenewals(client);
  return client;
}

/** Changes each request for the kind of store that it goes to, which only the client knows. */
function adaptToStore({ middlewareStack }: Aws.S3, bucket: string, style: AddressingStyle): void {
  middlewareStack.add(
    (next, context) => (args) => {
      const request = args.request as {
        hostname: string;
        path: string;
        headers: Record<string, string>;
      };
      // Other stores seldom have a host name for every bucket.
      if (
        style === 'auto' &&
        request.hostname.startsWith(`${bucket}.`) &&
        !/\.amazonaws\.\w+(\.cn)?$/.test(request.hostname)
      ) {
        request.hostname = request.hostname.slice(bucket.length + 1);
        request.path = `/${bucket}${request.path}`;
      }
      // Directory buckets reject this checksum. The signature still has the content's SHA-256.
      if (context.endpointV2?.properties?.['backend'] === 'S3Express')
        delete request.headers['content-md5'];
      return next(args);
    },
    { step: 'build', name: 'adaptToStore', priority: 'high' },
  );
}

/**
 * Repeats a refused request if the credentials have changed. Those in a file do not say when they
 * expire, so the client would keep them for ever.
 */
function followRenewals({ config, middlewareStack }: Aws.S3): void {
  middlewareStack.add(
    (next) => async (args) => {
      const used = await config.credentials();
      try {
        return await next(args);
      } catch (error) {
        if (!isRefusal(error)) throw error;
        const renewed = await config.credentials({ forceRefresh: true }).catch(() => used);
        const fields = ['accessKeyId', 'secretAccessKey', 'sessionToken'] as const;
        if (fields.every((field) => renewed[field] === used[field])) throw error;
        return next(args);
      }
    },
    { step: 'initialize', name: 'followRenewals' },
  );
}

const statusOf = (error: unknown): number =>
  (error as Partial<Aws.S3ServiceException> | undefined)?.$metadata?.httpStatusCode ?? 0;

/** The statuses below 500 that may pass: a time-out, a conflict with another request, and throttling. */
const passingStatuses = [408, 409, 429, 499];

/** Whether the store has refused a request, or does not implement it. */
function isRefusal(error: unknown): boolean {
  const status = statusOf(error);
  // Amazon answers an upload that has stalled with 400.
  if ((error as Error | undefined)?.name === 'RequestTimeout' || passingStatuses.includes(status))
    return false;
  return (status >= 300 && status < 500) || status === 501 || status === 505;
}

/**
 * Whether an error is a time-out of the client's own. It gives broken connections the same name,
 * but those have a code.
 */
function isSilence(error: unknown): boolean {
  const { name, code } = error as NodeJS.ErrnoException;
  return name === 'TimeoutError' && code === undefined;
}

function noAnswer(silenceMs: number): NoAnswer {
  return new NoAnswer(
    `the store sent nothing for ${silenceMs / 1000} s. Check that it runs, and the network to it.`,
  );
}

/**
 * Says why an operation has failed, and what to check. Half of the errors have no useful message,
 * so their names are given too.
 */
function reasonOf(error: unknown, operation: Operation): string {
  if (error instanceof NoAnswer) return error.message;
  const { name, message } = error as Error;
  const reason =
    message === '' || message === 'UnknownError' ? name : `${message.replace(/\.$/, '')} (${name})`;
  return `${reason}. ${adviceOn(name, operation)}`;
}

function adviceOn(errorName: string, operation: Operation): string {
  switch (errorName) {
    case 'AccessDenied':
      return `Check that the credentials have the permission ${permissions[operation]}.`;
    case 'InvalidObjectState':
      return "The object is archived: 'aws s3api restore-object' makes it readable again.";
    case 'ExpiredToken':
      return 'Renew the credentials. Their file is read again, but new environment variables need a restart.';
    default:
      return "Check the bucket, the credentials (AWS_ACCESS_KEY_ID, or those of AWS_PROFILE) and, for a store that is not Amazon's, AWS_ENDPOINT_URL, AWS_REGION and whether it needs 'aws configure set s3.addressing_style virtual'.";
  }
}
