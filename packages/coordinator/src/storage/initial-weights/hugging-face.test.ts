/** Models by name, from a mirror that the tests run themselves: what is fetched, what is kept, and every way in which it can fail. */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, beforeEach, describe, test, type TestContext } from 'node:test';
import { inspect } from 'node:util';
import type { LockstepError } from '@lockstep/shared';
import { fetchModel, fetchTokenizer } from '@lockstep/models';
import { smallDisk } from '../../../../shared/src/disk/testing.ts';
import { readWeights } from './read.ts';

type Answer = string | ((response: ServerResponse) => void);

/** What the mirror has, by the path after its model's name. */
let files: Readonly<Record<string, Answer>>;
let asked: string[];
let said: string[];
const say = (sentence: string): void => void said.push(sentence);

/** What only requests with this header get. */
let authorization: string | undefined;

const mirror = createServer((request, response) => {
  const file = /^\/(?:under\/)?someone\/tiny\/resolve\/main\/(.+)$/.exec(request.url!)?.[1] ?? '';
  asked.push(file);
  const answer = files[file];
  if (authorization !== undefined && request.headers.authorization !== authorization) response.writeHead(401).end('Repository not found');
  else if (answer === undefined) response.writeHead(404).end('Entry not found');
  else if (typeof answer === 'string') response.end(answer);
  else answer(response);
});
await new Promise<void>((resolve) => void mirror.listen(0, '127.0.0.1', resolve));
const endpoint = `http://127.0.0.1:${(mirror.address() as AddressInfo).port}`;
const cache = mkdtempSync(join(tmpdir(), 'lockstep-test-'));
const folder = join(cache, 'lockstep/models/someone/tiny');
const variables = ['HF_ENDPOINT', 'HF_TOKEN', 'XDG_CACHE_HOME', 'HTTP_PROXY', 'HTTPS_PROXY', 'http_proxy', 'https_proxy'];
const before = Object.fromEntries(variables.map((name) => [name, process.env[name]]));
after(() => {
  for (const [name, value] of Object.entries(before))
    if (value === undefined) delete process.env[name];
    else process.env[name] = value;
  mirror.close();
  rmSync(cache, { recursive: true });
});
beforeEach(() => {
  for (const name of variables) delete process.env[name];
  Object.assign(process.env, { HF_ENDPOINT: endpoint, XDG_CACHE_HOME: cache });
  authorization = undefined;
  rmSync(folder, { recursive: true, force: true });
  [asked, said] = [[], []];
  files = { 'config.json': '{}', 'tokenizer.json': '{"a":1}', 'model.safetensors': 'weights' };
});

const fetched = (): string[] => readdirSync(folder).toSorted();

test('a model is fetched once, its weights last, and says so', async () => {
  process.env['HF_ENDPOINT'] = `${endpoint}/under/`;
  assert.equal(await fetchModel('hf:someone/tiny', say), folder);
  assert.deepEqual(asked, ['config.json', 'tokenizer.json', 'model.safetensors']);
  assert.deepEqual(fetched(), asked.toSorted());
  assert.match(said[2]!, /^Fetching model\.safetensors \(1 kB\) from http:\/\/127\.0\.0\.1:\d+ to \S+someone\/tiny$/);
  assert.equal(await fetchModel('hf:someone/tiny', assert.fail), folder);
  assert.equal(await fetchTokenizer('hf:someone/tiny', assert.fail), join(folder, 'tokenizer.json'));
  assert.equal(asked.length, 3);
});

test('weights in several files are fetched with their index', async () => {
  const index = JSON.stringify({ weight_map: { a: 'one.safetensors', b: 'two.safetensors', c: 'one.safetensors' } });
  files = { 'config.json': '{}', 'model.safetensors.index.json': index, 'one.safetensors': '1' };
  await assert.rejects(fetchModel('hf:someone/tiny', say), { message: /two\.safetensors is missing there/ });
  files = { ...files, 'two.safetensors': '2' };
  await fetchModel('hf:someone/tiny', say);
  assert.deepEqual(fetched(), ['config.json', 'model.safetensors.index.json', 'one.safetensors', 'two.safetensors']);
  assert.equal(asked.filter((file) => file === 'one.safetensors').length, 1);
});

test('a tokenizer alone is one file', async () => {
  await fetchTokenizer('hf:someone/tiny', say);
  assert.deepEqual(asked, ['tokenizer.json']);
});

test('what a killed process left is removed, and what another still writes is not', async () => {
  mkdirSync(folder, { recursive: true });
  for (const name of ['.tmp-1-model.safetensors', '.tmp-2-model.safetensors']) writeFileSync(join(folder, name), 'wei');
  utimesSync(join(folder, '.tmp-1-model.safetensors'), 1, 1);
  await fetchTokenizer('hf:someone/tiny', say);
  assert.deepEqual(fetched(), ['.tmp-2-model.safetensors', 'tokenizer.json']);
});

describe('HF_TOKEN', () => {
  test('opens a model that is not for everybody, and goes to no other host', async (t) => {
    const elsewhere: (string | undefined)[] = [];
    const storage = createServer((request, response) => {
      elsewhere.push(request.headers.authorization);
      response.end('weights');
    });
    await new Promise<void>((resolve) => void storage.listen(0, '127.0.0.1', resolve));
    t.after(() => storage.close());
    const location = `http://127.0.0.1:${(storage.address() as AddressInfo).port}/signed`;
    files = { ...files, 'model.safetensors': (response) => response.writeHead(302, { location }).end() };
    authorization = 'Bearer hf_secret';
    // As a file that ends with a line break gives it.
    process.env['HF_TOKEN'] = 'hf_secret\n';
    await fetchModel('hf:someone/tiny', say);
    assert.equal(readFileSync(join(folder, 'model.safetensors'), 'utf8'), 'weights');
    assert.deepEqual(elsewhere, [undefined]);
    assert.doesNotMatch(said.join(), /secret/);
  });

  test('is asked for, or said not to do, in sentences that do not tell it', async () => {
    authorization = 'Bearer hf_other';
    const refused = async (message: RegExp, code = 'init-invalid'): Promise<void> => {
      await assert.rejects(fetchModel('hf:someone/tiny', say), (error: LockstepError) => {
        assert.deepEqual([error.code, /secret/.test(inspect(error))], [code, false]);
        assert.match(error.message, message);
        return true;
      });
    };
    await refused(/shows it only to some\. Check the name, set HF_TOKEN to a token that may read it, or give a folder\.$/);
    process.env['HF_TOKEN'] = 'hf_secret';
    await refused(/see \S+\/someone\/tiny with the account of your HF_TOKEN, which may have to accept conditions/);
    process.env['HF_TOKEN'] = 'hf_sec ret';
    await refused(/^HF_TOKEN holds characters that no token has/, 'usage');
    authorization = undefined;
    process.env['HF_TOKEN'] = 'hf_secret';
    // Its description is for everybody, its weights are not.
    files = { ...files, 'model.safetensors': (response) => response.writeHead(403, { 'x-error-code': 'GatedRepo' }).end() };
    await refused(/which may have to accept conditions/);
  });
});

describe('a sentence for', () => {
  const refused = async (message: RegExp, code = 'init-invalid'): Promise<void> => {
    await assert.rejects(fetchModel('hf:someone/tiny', say), { code, message });
    assert.ok(!(readdirSync(cache, { recursive: true }) as string[]).some((name) => name.endsWith('model.safetensors')));
  };

  test('no network', async () => {
    files = { 'config.json': (response) => response.destroy() };
    await refused(
      /^hf:someone\/tiny cannot be fetched: \S+ does not answer \([\w ]+\)\. Check the network, name its proxy in HTTPS_PROXY, set HF_ENDPOINT/,
    );
  });

  test('a proxy that does not let it through', async (t) => {
    const proxy = createServer().on('connect', (_, socket) => socket.end('HTTP/1.1 403 Forbidden\r\n\r\n'));
    await new Promise<void>((resolve) => void proxy.listen(0, '127.0.0.1', resolve));
    t.after(() => proxy.close());
    const { port } = proxy.address() as AddressInfo;
    Object.assign(process.env, { HF_ENDPOINT: 'https://hub.example', HTTPS_PROXY: `http://ada:secret@127.0.0.1:${port}` });
    await refused(
      /does not answer \(Proxy response \(403\).*\)\. Check the network and the proxy http:\/\/127\.0\.0\.1:\d+, set HF_ENDPOINT/,
    );
  });

  test('no such model', async () => {
    files = {};
    await refused(
      /has no such model, or shows it only to some\. Check the name, set HF_TOKEN to a token that may read it, or give a folder\.$/,
    );
  });

  test('a model without safetensors', async () => {
    files = { 'config.json': '{}', 'pytorch_model.bin': '' };
    await refused(/it has neither model\.safetensors nor model\.safetensors\.index\.json\. Save it with save_pretrained/);
  });

  test('a server in trouble', async () => {
    files = { 'config.json': (response) => response.writeHead(503).end() };
    await refused(/answers with the status 503\. Try again later\.$/);
  });

  test('an interrupted download', async () => {
    const interrupted = (response: ServerResponse): void => {
      response.writeHead(200, { 'content-length': 2e6 });
      response.write(Buffer.alloc(1e6), () => response.destroy());
    };
    files = { ...files, 'model.safetensors': interrupted };
    await refused(/the connection to \S+ ended after [\d.]+ [kM]B of model\.safetensors \(2\.0 MB\)\. Try again\.$/);
  });

  test('more than the disk has room for', async () => {
    files = { ...files, 'model.safetensors': (response) => response.writeHead(200, { 'content-length': 1e15 }).write('a') };
    await refused(
      /^Cannot write \S+model\.safetensors: 1000000000 MB are needed, and \d+ MB free\. Make room there, or set XDG_CACHE_HOME/,
      'disk',
    );
  });

  test('a disk that fills up', async (t: TestContext) => {
    const disk = smallDisk(t, 64);
    if (disk === undefined) return;
    process.env['XDG_CACHE_HOME'] = disk;
    // Its length is not known before.
    files = { ...files, 'model.safetensors': (response) => void (response.write(Buffer.alloc(1e5)), response.end()) };
    await refused(/^Cannot write \S+model\.safetensors: the disk is full \(ENOSPC\)\. Make room there/, 'disk');
    assert.deepEqual(readdirSync(join(disk, 'lockstep/models/someone/tiny')).toSorted(), ['config.json', 'tokenizer.json']);
  });

  test('a name without hf:', async () => {
    await assert.rejects(readWeights('someone/tiny', ['net'], say), {
      message:
        /someone\/tiny cannot be used: there is no such file or directory\. For the model of this name at huggingface\.co, write hf:someone\/tiny\.$/,
    });
    assert.deepEqual(asked, []);
  });

  test('names and mirrors that cannot be', async () => {
    for (const name of ['hf:tiny', 'hf:../tiny', 'hf:a/b/c', 'hf:someone/..', 'hf:'])
      await assert.rejects(fetchModel(name, say), {
        code: 'init-invalid',
        message: /write OWNER\/NAME, as in hf:distilbert\/distilgpt2\.$/,
      });
    process.env['HF_ENDPOINT'] = 'localhost';
    await refused(/^HF_ENDPOINT is 'localhost', which is no address of a mirror/, 'usage');
    assert.deepEqual(asked, []);
  });
});
