/**
 * A store that answers every third request with 503, keeps folders as objects, and is named in
 * Amazon's own file alone.
 */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { createServer, type IncomingMessage, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { buffer, text } from 'node:stream/consumers';
import { describe, test, type TestContext } from 'node:test';
import { fileURLToPath } from 'node:url';
import { scratchDirectory } from '../../../../shared/src/disk/testing.ts';
import { clientVersion, openBucket } from './bucket.ts';
import { trackContents } from './contents.ts';
import { createCopy } from './copy.ts';
import { watchPermissions } from './permissions.ts';
import { restoreRun } from './restore.ts';
import { openMirroredRun } from './testing.ts';

/** What the client needs of S3, with one bucket `runs`. */
function startStore(objects: Map<string, Buffer>): Server {
  const uploads = new Map<string, Buffer>();
  let requests = 0;
  const answer = async (
    request: IncomingMessage,
  ): Promise<{ status?: number; body?: string | Buffer }> => {
    const { pathname, searchParams: query } = new URL(request.url!, 'http://store');
    const body = await buffer(request);
    requests += 1;
    if (requests % 3 === 0)
      return {
        status: 503,
        body: '<Error><Code>ServiceUnavailable</Code><Message>Busy</Message></Error>',
      };
    const [, bucket, key] = /^\/([^/]*)\/?(.*)$/.exec(decodeURIComponent(pathname))!;
    assert.equal(bucket, 'runs');
    assert.match(request.headers.authorization!, /\/elsewhere\/s3\//);
    // As a bucket with Object Lock does.
    if (
      request.method === 'PUT' &&
      request.headers['content-md5'] !== createHash('md5').update(body).digest('base64')
    )
      return { status: 400 };
    const upload = query.get('uploadId');
    if (request.method === 'POST' && upload === null)
      return { body: '<R><UploadId>one</UploadId></R>' };
    if (request.method === 'POST') {
      const parts = [...body.toString().matchAll(/<PartNumber>(\d+)</g)].map(([, part]) =>
        uploads.get(part!)!,
      );
      objects.set(key!, Buffer.concat(parts));
      return { body: '<R><Key>x</Key></R>' };
    }
    if (request.method === 'PUT')
      (upload === null ? objects : uploads).set(query.get('partNumber') ?? key!, body);
    else if (request.method === 'DELETE') objects.delete(key!);
    else if (key !== '') return { body: objects.get(key!)! };
    const names = [...objects.keys()].filter((name) => name.startsWith(query.get('prefix') ?? ''));
    return {
      body: `<R><IsTruncated>false</IsTruncated>${names.map((name) => `<Contents><Key>${name}</Key></Contents>`).join('')}</R>`,
    };
  };
  return createServer((request, response) => {
    void answer(request).then(({ status = 200, body = '' }) =>
      response.writeHead(status, { ETag: '"x"' }).end(body),
    );
  });
}

/** Where Amazon's own tools find it; the variables of this process do not name it. */
async function configure(t: TestContext, store: Server): Promise<void> {
  store.listen(0, '127.0.0.1');
  await once(store, 'listening');
  const file = join(scratchDirectory(t), 'config');
  const { port } = store.address() as AddressInfo;
  const lines = [
    '[default]',
    'region = elsewhere',
    `endpoint_url = http://localhost:${port}`,
    'aws_access_key_id = a',
    'aws_secret_access_key = b',
  ];
  await writeFile(file, lines.join('\n'));
  const own = {
    AWS_CONFIG_FILE: file,
    AWS_SHARED_CREDENTIALS_FILE: file,
    AWS_EC2_METADATA_DISABLED: 'true',
  };
  const before = { ...process.env };
  for (const name of Object.keys(process.env))
    if (name.startsWith('AWS_')) delete process.env[name];
  Object.assign(process.env, own);
  t.after(() => {
    for (const name of Object.keys(own)) delete process.env[name];
    Object.assign(process.env, before);
    store.closeAllConnections();
    store.close();
  });
}

describe('object store client', () => {
  test('uploads a complete copy although every third request is throttled', async (t) => {
    const objects = new Map([['mine/', Buffer.alloc(0)]]);
    await configure(t, startStore(objects));
    const directory = scratchDirectory(t);
    const back = join(scratchDirectory(t), 'run');
    const bucket = await openBucket('s3://runs/mine', 1000);
    assert.equal(await restoreRun(back, bucket), false);

    objects.set('mine/checkpoints/', Buffer.alloc(0));
    await mkdir(join(directory, 'checkpoints'));
    const files = {
      'config.json': '{}',
      'losses.jsonl': 'line\n',
      'checkpoints/long': 'x'.repeat(2500),
      'empty.log': '',
    };
    for (const [name, content] of Object.entries(files))
      await writeFile(join(directory, name), content);
    const copy = createCopy(directory, trackContents(bucket, []));
    await copy(Object.keys(files));
    await writeFile(join(directory, 'losses.jsonl'), 'line\nnext\n');
    await copy(Object.keys(files));
    assert.equal(await restoreRun(back, bucket), true);
    for (const [name, content] of Object.entries({ ...files, 'losses.jsonl': 'line\nnext\n' }))
      assert.equal(await readFile(join(back, name), 'utf8'), content, name);
  });

  test('reads renewed credentials, even after their file was empty for a while', async (t) => {
    let valid = 'a';
    await configure(
      t,
      createServer(({ headers }, response) => {
        if (headers.authorization!.includes(`Credential=${valid}/`)) response.end();
        else response.writeHead(400).end('<Error><Code>ExpiredToken</Code></Error>');
      }),
    );
    const file = process.env['AWS_CONFIG_FILE']!;
    const config = await readFile(file, 'utf8');
    const bucket = await openBucket('s3://runs/mine');
    await bucket.remove('old');
    valid = 'renewed';
    await writeFile(file, config.replaceAll(/^aws_.*/gm, ''));
    await assert.rejects(bucket.remove('old'), /ExpiredToken.*Renew the credentials/);
    await writeFile(file, config.replace('id = a', 'id = renewed'));
    await Promise.all([bucket.remove('old'), bucket.put('new', file, 0, 1)]);
  });

  test('names the operation, the object and the remedy of a refusal', async (t) => {
    await configure(
      t,
      createServer(({ method }, response) => {
        const code = method === 'GET' ? 'InvalidObjectState' : 'AccessDenied';
        response.writeHead(403).end(`<Error><Code>${code}</Code></Error>`);
      }),
    );
    const bucket = await openBucket('s3://runs/mine');
    await assert.rejects(bucket.remove('a'), /Cannot delete s3:..runs.mine.a: .*s3:DeleteObject/);
    await assert.rejects(bucket.get('b'), /Cannot download s3:..runs.mine.b: .*is archived/);
  });

  test('refuses the start for an answer that no retry can change', async (t) => {
    let status = 0;
    await configure(
      t,
      createServer((_, response) =>
        response.writeHead(status).end('<Error><Code>No</Code></Error>'),
      ),
    );
    const { check } = watchPermissions(await openBucket('s3://runs/mine'), assert.fail);
    for (status of [404, 405, 411, 501])
      await assert.rejects(check(), /Cannot upload .* --mirror-to none/);
    status = 409;
    await check();
  });

  test('times out on a silent store, before or during its response', async (t) => {
    await configure(
      t,
      createServer(({ url }, response) => {
        if (url!.includes('half')) response.writeHead(200, { 'Content-Length': 10 }).write('half');
      }),
    );
    const directory = scratchDirectory(t);
    await writeFile(join(directory, 'config.json'), '{}');
    const bucket = await openBucket('s3://runs/mine', 1000, 100);
    const silence = {
      code: 'disk',
      message: /^Cannot \w+ s3:\/\/runs\/mine\/\w*: the store sent nothing for 0\.1 s\./,
    };
    await assert.rejects(bucket.list(), silence);
    await assert.rejects(bucket.get('half').then(text), silence);
    const run = await openMirroredRun(directory, { ...bucket, list: async () => [] });
    t.after(run.kill);
    await assert.rejects(run.mirror.finish(true), {
      code: 'disk',
      message: /sent nothing .* The run is complete in /,
    });
  });

  test('the recommended client version is the tested one', async () => {
    const read = (path: string): Promise<string> =>
      readFile(fileURLToPath(new URL(`../../../../../${path}`, import.meta.url)), 'utf8');
    const { devDependencies } = JSON.parse(await read('package.json')) as {
      devDependencies: Record<string, string>;
    };
    assert.equal(devDependencies['@aws-sdk/client-s3'], clientVersion);
    assert.ok(
      (await read('docs/guides/clusters.md')).includes(
        `npm install @aws-sdk/client-s3@${clientVersion}\n`,
      ),
    );
  });
});
