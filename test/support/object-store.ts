/** As much of S3 as the mirror needs for small files, in this process, on a loopback port. */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';

export interface ObjectStore {
  readonly objects: Map<string, Buffer>;
  /** Every request so far, such as `PUT mine/config.json`. */
  readonly requests: string[];
  /** The variables that lead a coordinator to this store, and to no other. */
  readonly environment: NodeJS.ProcessEnv;
  close(): void;
}

/** `denies`: whether the store's policy forbids a request, such as `PUT /runs/mine/config.json`. */
export async function startObjectStore(
  denies: (request: string) => boolean = () => false,
): Promise<ObjectStore> {
  const objects = new Map<string, Buffer>();
  const requests: string[] = [];
  const answer = (method: string, url: URL, body: Buffer): Buffer | string => {
    const key = decodeURIComponent(url.pathname).split('/').slice(2).join('/');
    requests.push(`${method} ${key}`);
    if (method === 'PUT') objects.set(key, body);
    else if (method === 'DELETE') objects.delete(key);
    else if (key !== '') return objects.get(key)!;
    if (key !== '') return '';
    const rows = [...objects]
      .filter(([name]) => name.startsWith(url.searchParams.get('prefix') ?? ''))
      .map(([name, bytes]) => {
        const tag = createHash('md5').update(bytes).digest('hex');
        return `<Contents><Key>${name}</Key><Size>${bytes.length}</Size><ETag>"${tag}"</ETag></Contents>`;
      });
    return `<R><IsTruncated>false</IsTruncated>${rows.join('')}</R>`;
  };
  const server = createServer((request, response) => {
    buffer(request).then(
      (body) =>
        denies(`${request.method} ${request.url}`)
          ? response.writeHead(403).end('<Error><Code>AccessDenied</Code></Error>')
          : response.end(answer(request.method!, new URL(request.url!, 'http://store'), body)),
      // Its coordinator was killed during the upload.
      () => response.destroy(),
    );
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    objects,
    requests,
    environment: {
      AWS_ENDPOINT_URL: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
      AWS_REGION: 'us-east-1',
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
