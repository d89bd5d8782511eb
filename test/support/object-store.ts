/** As much of S3 as the mirror needs, in several dialects, in this process, on a loopback port. */
import { createHash } from 'node:crypto';
import dns from 'node:dns';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import type { TestContext } from 'node:test';
import { scratchDirectory } from '../../packages/shared/src/disk/testing.ts';

export interface ObjectStore {
  /** The prefix `run` of its bucket. */
  readonly url: string;
  readonly objects: Map<string, Buffer>;
  /** Every request so far, such as `PUT mine/config.json`. */
  readonly requests: string[];
  /** The variables that lead a coordinator to this store, and to no other. */
  readonly environment: NodeJS.ProcessEnv;
  close(): void;
}

/** How a store differs from an ordinary bucket of Amazon's. */
export interface Dialect {
  readonly name: string;
  /** It answers the deletion of a missing object with 404. */
  readonly missesDeleted?: boolean;
  /** It has sessions, takes no Content-MD5, and lists only folders, unsorted and with tags that are no hashes. */
  readonly isDirectory?: boolean;
  /** It wants the bucket in the host name, and its own region in signatures. */
  readonly region?: string;
  /** What it does with If-None-Match, unless it follows it. */
  readonly conditions?: 'ignored' | 'rejected';
}

export const dialects: readonly Dialect[] = [
  { name: "Amazon's store" },
  { name: "Google's store", missesDeleted: true, conditions: 'ignored' },
  { name: 'a directory bucket', isDirectory: true },
  { name: 'a store with host names', region: 'far-1', conditions: 'rejected' },
];

type Answer = readonly [status: number, body?: Buffer | string];
const error = (status: number, code: string): Answer => [
  status,
  `<Error><Code>${code}</Code></Error>`,
];
const session = (): string =>
  `<R><Credentials><SessionToken>t</SessionToken><SecretAccessKey>s</SecretAccessKey><AccessKeyId>k</AccessKeyId><Expiration>${new Date(Date.now() + 3e5).toISOString()}</Expiration></Credentials></R>`;

function findObjection(dialect: Dialect, { headers }: IncomingMessage): Answer | undefined {
  const { region, isDirectory, conditions } = dialect;
  if (region !== undefined && !headers.host!.startsWith('bucket.'))
    return error(400, 'PathStyleRequestNotAllowed');
  if (region !== undefined && !headers.authorization!.includes(`/${region}/`))
    return error(400, 'AuthorizationHeaderMalformed');
  if (isDirectory === true && 'content-md5' in headers) return error(501, 'NotImplemented');
  if (conditions === 'rejected' && 'if-none-match' in headers) return error(501, 'NotImplemented');
  return undefined;
}

function list(
  { isDirectory = false }: Dialect,
  objects: ObjectStore['objects'],
  prefix: string,
): Answer {
  if (isDirectory && !/(^|\/)$/.test(prefix)) return error(400, 'InvalidRequest');
  const rows = [...objects]
    .filter(([name]) => name.startsWith(prefix))
    .map(([name, bytes]) => {
      const tag = createHash(isDirectory ? 'sha1' : 'md5')
        .update(bytes)
        .digest('hex');
      return `<Contents><Key>${name}</Key><Size>${bytes.length}</Size><ETag>"${tag}"</ETag></Contents>`;
    });
  return [
    200,
    `<R><IsTruncated>false</IsTruncated>${(isDirectory ? rows.toReversed() : rows).join('')}</R>`,
  ];
}

function createAnswers(dialect: Dialect, objects: ObjectStore['objects'], requests: string[]) {
  const parts = new Map<string, Buffer[]>();
  return ({ method, url, headers }: IncomingMessage, body: Buffer): Answer => {
    const { pathname, searchParams: query } = new URL(url!, 'http://store');
    const key = decodeURIComponent(pathname)
      .split('/')
      .slice(dialect.region === undefined ? 2 : 1)
      .join('/');
    requests.push(`${method} ${key}`);
    if (query.has('session')) return [200, session()];
    if (key === '') return list(dialect, objects, query.get('prefix') ?? '');
    if (query.has('uploads')) return (parts.set(key, []), [200, '<R><UploadId>1</UploadId></R>']);
    if (query.has('partNumber')) return (parts.get(key)!.push(body), [200]);
    if (method === 'POST')
      return (objects.set(key, Buffer.concat(parts.get(key)!)), [200, '<R></R>']);
    if (method === 'GET')
      return objects.has(key) ? [200, objects.get(key)!] : error(404, 'NoSuchKey');
    if (method === 'DELETE')
      return objects.delete(key) || dialect.missesDeleted !== true
        ? [204]
        : error(404, 'NoSuchKey');
    if (dialect.conditions === undefined && 'if-none-match' in headers && objects.has(key))
      return error(412, 'PreconditionFailed');
    objects.set(key, body);
    return [200];
  };
}

/** `denies`: whether the store's policy forbids a request, such as `PUT /runs/mine/config.json`. */
export async function startObjectStore(
  denies: (request: string) => boolean = () => false,
  dialect = dialects[0]!,
): Promise<ObjectStore> {
  const objects = new Map<string, Buffer>();
  const requests: string[] = [];
  const answer = createAnswers(dialect, objects, requests);
  const server = createServer((request, response) => {
    buffer(request).then(
      (body) => {
        const [status, content] = denies(`${request.method} ${request.url}`)
          ? error(403, 'AccessDenied')
          : (findObjection(dialect, request) ?? answer(request, body));
        response.writeHead(status).end(content);
      },
      // Its coordinator was killed during the upload.
      () => response.destroy(),
    );
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  // The client puts a bucket into no IP address, and then doubles a slash for directory buckets.
  const host =
    dialect.region === undefined && dialect.isDirectory !== true ? '127.0.0.1' : 'localhost';
  return {
    url: `s3://${dialect.isDirectory === true ? 'bucket--use1-az4--x-s3' : 'bucket'}/run`,
    objects,
    requests,
    environment: {
      AWS_ENDPOINT_URL: `http://${host}:${(server.address() as AddressInfo).port}`,
      AWS_REGION: dialect.region === undefined ? 'us-east-1' : '',
      AWS_DEFAULT_REGION: dialect.region ?? '',
      AWS_ACCESS_KEY_ID: 'key',
      AWS_SECRET_ACCESS_KEY: 'secret',
      AWS_EC2_METADATA_DISABLED: 'true',
    },
    close() {
      server.closeAllConnections();
      server.close();
    },
  };
}

/**
 * Starts a store until the test ends, and sets this process up as its users do. One test at a time.
 * The variables stay, so that a late request goes to the closed store, and not to AWS.
 */
export async function useObjectStore(
  t: TestContext,
  dialect: Dialect,
  denies?: (request: string) => boolean,
): Promise<ObjectStore> {
  const store = await startObjectStore(denies, dialect);
  t.after(store.close);
  const config = join(scratchDirectory(t), 'config');
  const style = dialect.region === undefined ? 'auto' : 'virtual';
  await writeFile(config, `[default]\ns3 =\n  addressing_style = ${style}\n`);
  Object.assign(process.env, store.environment, { AWS_CONFIG_FILE: config, AWS_PROFILE: '' });
  // Not every system resolves the names below localhost.
  const { lookup } = dns;
  t.mock.method(dns, 'lookup', (name: string, ...rest: [object, () => void]) =>
    lookup(name.endsWith('.localhost') ? '127.0.0.1' : name, ...rest),
  );
  return store;
}
