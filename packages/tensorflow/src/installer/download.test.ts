/** Downloads from a package index of the test's own, which misbehaves in the usual ways. */
import assert from 'node:assert/strict';
import { createHash, randomBytes } from 'node:crypto';
import { existsSync, statSync } from 'node:fs';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { setTimeout } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { plainLogger } from '@lockstep/shared';
import { downloadWheels } from './download.ts';
import { openSources } from './sources.ts';

const content = randomBytes(30_000);
const file = 'some_thing-1.0+cpu-py3-none-any.whl';
const wheel = {
  name: 'some-thing',
  version: '1.0',
  file,
  bytes: content.length,
  sha256: createHash('sha256').update(content).digest('hex'),
};
const page = `<a href="../../files/other.whl">o</a><a href='../../files/${encodeURIComponent(file)}?a=1&amp;b=2#sha256=0'>${file}</a>`;

/** Answers a request for the wheel. `start`: the first byte that was asked for. */
type Sender = (response: ServerResponse, start: number, path: string) => unknown;

function head(response: ServerResponse, start: number): ServerResponse {
  const range = start > 0 && {
    'content-range': `bytes ${start}-${content.length - 1}/${content.length}`,
  };
  return response.writeHead(start > 0 ? 206 : 200, {
    'content-length': content.length - start,
    ...range,
  });
}

/** Sends 5,000 bytes, and ends the connection when they are on the client's disk. */
async function sendPart(response: ServerResponse, start: number, path: string): Promise<void> {
  head(response, start).write(content.subarray(start, start + 5000));
  while (!response.closed && statSync(path, { throwIfNoEntry: false })?.size !== start + 5000)
    await setTimeout(5);
  response.destroy();
}

async function setUp(
  t: TestContext,
  send: Sender = (response, start) => head(response, start).end(content.subarray(start)),
) {
  const requests: IncomingMessage[] = [];
  const server = createServer((request, response) => {
    requests.push(request);
    if (request.url!.endsWith('/simple/some-thing/')) response.end(page);
    else if (request.url!.endsWith('.whl?a=1&b=2'))
      send(response, Number(/\d+/.exec(request.headers.range ?? '0')![0]), join(directory, file));
    else response.writeHead(404).end();
  });
  await new Promise<void>((resolve) => void server.listen(0, '127.0.0.1', resolve));
  const folder = await mkdtemp(join(tmpdir(), 'lockstep-download-'));
  t.after(() => {
    server.close().closeAllConnections();
    return rm(folder, { recursive: true });
  });
  const host = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const directory = join(folder, 'download');
  const lines = [] as string[];
  await mkdir(directory);
  const download = async (
    variables: NodeJS.ProcessEnv = {},
    signal = new AbortController().signal,
  ): Promise<void> => {
    const sources = await openSources(
      { PIP_CONFIG_FILE: '/dev/null', PIP_INDEX_URL: `http://${host}/simple`, ...variables },
      signal,
    );
    await downloadWheels([wheel], {
      directory,
      sources,
      signal,
      log: plainLogger((line) => lines.push(line)),
      waitsMs: [0, 0],
    });
    assert.deepEqual(await readFile(join(directory, file)), content);
  };
  return { host, folder, path: join(directory, file), requests, lines, download };
}

describe('download', () => {
  test('resumes over a flaky connection as long as it makes progress', async (t) => {
    const { download } = await setUp(t, sendPart);
    await download();
  });

  test('resumes a partial file, and downloads a corrupt one again', async (t) => {
    const { download, path, requests, lines } = await setUp(t);
    await writeFile(path, content.subarray(0, 20_000));
    await download();
    assert.equal(requests.at(-1)!.headers.range, 'bytes=20000-');
    assert.match(
      lines[0]!,
      /^Downloading some-thing 1\.0 \(30 kB\) from http:\S+, resuming after 20 kB$/,
    );
    await download();
    assert.equal(requests.length, 2, 'a whole file is not asked for');
    await writeFile(path, Buffer.alloc(20_000));
    await download();

    const plain = await setUp(t, (response) => response.end(content));
    await writeFile(plain.path, content.subarray(0, 20_000));
    await plain.download();
  });

  test('keeps the partial file when aborted', async (t) => {
    const stop = new AbortController();
    const { download, path } = await setUp(t, (response, start, partial) =>
      start === 0 ? sendPart(response, start, partial) : stop.abort(new Error('stopped')),
    );
    await assert.rejects(download({}, stop.signal), /stopped/);
    assert.deepEqual(await readFile(path), content.subarray(0, 5000));
  });

  test('rejects and deletes a mismatching file of any length', async (t) => {
    for (const bytes of [10, content.length, 10 * content.length]) {
      const { download, path } = await setUp(t, (response) => response.end(Buffer.alloc(bytes)));
      await assert.rejects(download(), /does not have the expected SHA-256/);
      assert.equal(existsSync(path), false);
    }
  });

  test('retries an overloaded server, but not one that refuses', async (t) => {
    for (const [status, count] of [
      [503, 3],
      [403, 1],
    ] as const) {
      const { download, requests } = await setUp(t, (response) => response.writeHead(status).end());
      await assert.rejects(download(), new RegExp(`\\.whl answers with the status ${status}; `));
      assert.equal(requests.length, 2 * count);
    }
  });

  test("sends a mirror's password with every request, and never logs it", async (t) => {
    const { download, host, requests, lines } = await setUp(t);
    const missing = { PIP_INDEX_URL: `http://ada:s%40cret@${host}/empty` };
    await assert.rejects(download(missing), ({ message }: Error) =>
      message.startsWith(`${file} was not found at http://${host}/empty/some-thing/; `),
    );
    await download({ ...missing, PIP_EXTRA_INDEX_URL: `http://${host}/simple/` });
    assert.deepEqual(
      new Set(requests.map(({ headers }) => headers.authorization)),
      new Set([`Basic ${btoa('ada:s@cret')}`]),
    );
    assert.doesNotMatch(lines.join(), /cret/);
  });

  test("takes the proxy from pip's settings or the environment", async (t) => {
    for (const name of ['PIP_PROXY', 'HTTP_PROXY']) {
      const mirror = await setUp(t);
      const proxy = await setUp(t);
      await mirror.download({ [name]: `http://${proxy.host}` });
      assert.deepEqual([mirror.requests.length, proxy.requests.length], [0, 2]);
    }
  });

  test('reads from a local folder or index when offline', async (t) => {
    const { download, folder, path, requests } = await setUp(t);
    await mkdir(join(folder, 'simple/some-thing'), { recursive: true });
    await mkdir(join(folder, 'files'));
    await writeFile(join(folder, 'simple/some-thing/index.html'), page);
    await writeFile(join(folder, 'files', file), content);
    await download({ PIP_FIND_LINKS: pathToFileURL(join(folder, 'files')).href });
    await rm(path);
    await download({ PIP_INDEX_URL: pathToFileURL(join(folder, 'simple')).href });
    assert.equal(requests.length, 0);
  });
});
