/**
 * Models by name, from a hub that the tests run themselves: what is fetched, what is kept, and
 * every way in which it can fail.
 */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { dirname, join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { inspect } from 'node:util';
import { type LockstepError, plainLogger, silentLogger, tryLeaseWithLock } from '@lockstep/shared';
import { smallDisk } from '../../../shared/src/disk/testing.ts';
import { backoffsMs } from './client.ts';
import { fetchConfig, fetchFile, fetchModel, fetchTokenizer, pinRevision } from './hugging-face.ts';
import { type Files, serve, useMockHub } from './testing.ts';

const source = 'hf:someone/tiny';
const weights = Buffer.from(Array.from({ length: 3000 }, (_, index) => index % 251));
const sha256 = createHash('sha256').update(weights).digest('hex');
const tiny = { 'config.json': '{}', 'tokenizer.json': '{"a":1}', 'model.safetensors': weights };

// Retries are counted here, and not waited for.
backoffsMs.fill(0);

async function setUp(t: TestContext, files: Files = tiny) {
  const hub = await useMockHub(t);
  const commit = hub.publish('someone/tiny', files);
  const root = join(hub.environment.HF_HOME, 'hub', 'models--someone--tiny');
  const logged: string[] = [];
  return {
    hub,
    commit,
    root,
    blob: join(root, 'blobs', sha256),
    folder: join(root, 'snapshots', commit),
    plainFolder: join(hub.environment.XDG_CACHE_HOME, 'lockstep', 'models', 'someone', 'tiny'),
    logged,
    log: plainLogger((sentence) => logged.push(sentence)),
    downloads: (): string[] => hub.requests.filter((line) => !line.startsWith('HEAD')),
    /** Answers the requests whose line begins with `start`, the next `times` times. */
    answer(start: string, respond: (response: ServerResponse) => unknown, times = Infinity): void {
      hub.intercept = (line, response) =>
        line.startsWith(start) && times-- > 0 && (respond(response), true);
    },
  };
}

function write(folder: string, files: Files): void {
  mkdirSync(folder, { recursive: true });
  for (const [name, content] of Object.entries(files)) writeFileSync(join(folder, name), content);
}

const weightsIn = (folder: string): Buffer => readFileSync(join(folder, 'model.safetensors'));
const refused = (message: RegExp, code = 'init-invalid'): Promise<void> =>
  assert.rejects(fetchModel(source, silentLogger), { code, message });

/**
 * Sends a third of the weights, and breaks the connection when that is on disk: `fetch` drops what
 * it holds when a connection breaks.
 */
const breakOff = (blob: string) => async (response: ServerResponse) => {
  const isOnDisk = (name: string): boolean =>
    statSync(join(dirname(blob), name), { throwIfNoEntry: false })?.size === 1000;
  if (response.req.headers.range !== undefined)
    return response.writeHead(206, { 'content-range': 'bytes 1000-2999/3000' }).end();
  response.writeHead(200, { 'content-length': 3000 }).write(weights.subarray(0, 1000));
  while (!readdirSync(dirname(blob)).some(isOnDisk)) await sleep(5);
  return response.destroy();
};

describe('Hugging Face cache', () => {
  test('has the layout of huggingface_hub, and each file is downloaded once', async (t) => {
    const { hub, root, blob, commit, folder, logged, log, downloads } = await setUp(t);
    assert.equal(await fetchModel(source, log), folder);
    assert.deepEqual(downloads(), [
      'GET config.json',
      'GET tokenizer.json',
      'GET model.safetensors',
      'CDN model.safetensors',
    ]);
    assert.match(
      logged[2]!,
      /^Fetching model\.safetensors \(3 kB\) from http:\/\/127\.0\.0\.1:\d+$/,
    );
    assert.deepEqual(
      [weightsIn(folder), readFileSync(blob), readFileSync(join(root, 'refs/main'), 'utf8')],
      [weights, weights, commit],
    );
    assert.ok(existsSync(join(root, '.no_exist', commit, 'chat_template.jinja')));
    hub.asAnotherProcess();
    assert.equal(await fetchModel(source, plainLogger(assert.fail)), folder);
    assert.equal(
      await fetchTokenizer(source, plainLogger(assert.fail)),
      join(folder, 'tokenizer.json'),
    );
    assert.deepEqual(hub.requests, ['HEAD config.json']);
    hub.asAnotherProcess();
    await fetchModel(`${source}@${commit}`, plainLogger(assert.fail));
    assert.deepEqual(hub.requests, []);
  });

  test('is where HF_HUB_CACHE, HF_HOME or XDG_CACHE_HOME says', async (t) => {
    const { hub } = await setUp(t);
    const caches = hub.environment.XDG_CACHE_HOME;
    delete process.env['HF_HOME'];
    assert.ok(
      (await fetchTokenizer(source, silentLogger)).startsWith(
        join(caches, 'huggingface', 'hub', 'models--'),
      ),
    );
    process.env['HF_HUB_CACHE'] = join(caches, 'own');
    assert.ok(
      (await fetchTokenizer(source, silentLogger)).startsWith(join(caches, 'own', 'models--')),
    );
    process.env['HF_HUB_CACHE'] = '${XDG_CACHE_HOME}/$HF_OWN/$HF_UNSET';
    process.env['HF_OWN'] = 'own';
    const path = await fetchTokenizer(source, silentLogger);
    assert.ok(path.startsWith(join(caches, 'own', '$HF_UNSET', 'models--')), path);
  });

  test('is used at once when the hub is down, overloaded or set offline', async (t) => {
    const { hub, commit, folder, logged, log, answer } = await setUp(t);
    await fetchModel(source, silentLogger);
    for (const respond of [
      (to: ServerResponse) => to.destroy(),
      (to: ServerResponse) => to.writeHead(429, { 'retry-after': '99' }).end(),
    ]) {
      hub.asAnotherProcess();
      answer('', respond);
      assert.deepEqual(
        [await fetchModel(source, log), await pinRevision(source, log)],
        [folder, `${source}@${commit}`],
      );
      assert.match(
        logged.splice(0).join('\n'),
        /^Using the cached copy in .*(does not answer|status 429).*$/,
      );
    }
    hub.asAnotherProcess();
    process.env['HF_HUB_OFFLINE'] = '1';
    assert.equal(await fetchModel(source, plainLogger(assert.fail)), folder);
    await assert.rejects(fetchModel('hf:someone/other', log), {
      message: /config\.json is not in the cache .* Unset HF_HUB_OFFLINE\.$/,
    });
    assert.deepEqual(hub.requests, []);
  });

  test('reuses a cache of Lockstep 0.6.2, offline and for unchanged files', async (t) => {
    const { hub, folder, plainFolder, downloads, answer } = await setUp(t);
    write(plainFolder, { ...tiny, 'config.json': '{"old":1}' });
    answer('', (response) => response.destroy());
    assert.deepEqual(
      [await fetchModel(source, silentLogger), await pinRevision(source, silentLogger)],
      [plainFolder, source],
    );
    hub.asAnotherProcess();
    assert.equal(await fetchModel(source, silentLogger), folder);
    assert.deepEqual(downloads(), ['GET config.json']);
    assert.deepEqual([weightsIn(folder), weightsIn(plainFolder)], [weights, weights]);
  });
});

describe('Hugging Face revisions', () => {
  test('pins a moving branch to one commit per process', async (t) => {
    const { hub, commit, folder, downloads } = await setUp(t);
    const pinned = await pinRevision(source, silentLogger);
    assert.equal(pinned, `${source}@${commit}`);
    const newer = hub.publish('someone/tiny', { ...tiny, 'config.json': '{"new":1}' });
    assert.equal(await fetchModel(source, silentLogger), folder);
    hub.asAnotherProcess();
    assert.equal(await fetchModel(source, silentLogger), join(dirname(folder), newer));
    assert.deepEqual(downloads(), ['GET config.json']);
    assert.equal(await fetchModel(pinned, silentLogger), folder);
  });

  test('takes commits of 64 digits, names that begin with _, and tags with +', async (t) => {
    const { hub } = await setUp(t);
    const commit = hub.publish('_some/_tiny', tiny, 'v1.0+fp16', 'sha256');
    const tagged = 'hf:_some/_tiny@v1.0+fp16';
    const folder = await fetchModel(tagged, silentLogger);
    assert.equal(await pinRevision(tagged, silentLogger), `hf:_some/_tiny@${commit}`);
    process.env['HF_HUB_OFFLINE'] = '1';
    for (const name of [tagged, `hf:_some/_tiny@${commit}`])
      assert.equal(await fetchModel(name, silentLogger), folder);
  });

  test('resolves tags and pull requests, and reports an unknown revision', async (t) => {
    const { hub } = await setUp(t);
    const commit = hub.publish('someone/tiny', { 'config.json': '{"pr":3}' }, 'refs/pr/3');
    assert.equal(await pinRevision(`${source}@refs/pr/3`, silentLogger), `${source}@${commit}`);
    for (const revision of ['v9', 'a'.repeat(40)])
      await assert.rejects(fetchModel(`${source}@${revision}`, silentLogger), {
        message: new RegExp(`no branch, tag or commit '${revision}'`),
      });
    assert.equal(await pinRevision('some/folder', silentLogger), 'some/folder');
  });
});

describe('partial Hugging Face downloads', () => {
  const index = JSON.stringify({
    weight_map: { a: 'one.safetensors', b: 'two.safetensors', c: 'one.safetensors' },
  });
  const sharded = {
    'config.json': '{}',
    'chat_template.jinja': '',
    'model.safetensors.index.json': index,
    'one.safetensors': weights,
  };

  test('config and template are known before weights are downloaded', async (t) => {
    const { folder, downloads } = await setUp(t, { ...sharded, 'two.safetensors': '22' });
    assert.deepEqual(readdirSync(await fetchConfig(source, silentLogger)).toSorted(), [
      'chat_template.jinja',
      'config.json',
    ]);
    assert.ok(!downloads().some((line) => line.endsWith('.safetensors')));
    await fetchModel(source, silentLogger);
    assert.equal(readFileSync(join(folder, 'two.safetensors'), 'utf8'), '22');
  });

  test('a model is not cached until all its shards are', async (t) => {
    const { hub, folder, answer } = await setUp(t, { ...sharded, 'two.safetensors': '22' });
    answer('CDN two', (response) => response.writeHead(403).end());
    await refused(/two\.safetensors/);
    hub.asAnotherProcess();
    answer('', (response) => response.writeHead(429).end(), 1);
    await fetchModel(source, silentLogger);
    assert.equal(readFileSync(join(folder, 'two.safetensors'), 'utf8'), '22');
  });

  test('a shard that is missing is found before any is downloaded', async (t) => {
    const { downloads } = await setUp(t, sharded);
    await refused(/two\.safetensors is missing from the repository/);
    assert.ok(!downloads().includes('GET one.safetensors'));
  });

  test('fetches a tokenizer alone as one file', async (t) => {
    const { hub } = await setUp(t, { 'tokenizer.json': '{}' });
    await fetchTokenizer(source, silentLogger);
    assert.deepEqual(hub.requests, ['HEAD tokenizer.json', 'GET tokenizer.json']);
    await refused(/it has no config\.json/);
  });
});

describe('Hugging Face downloads', () => {
  test('resume after a broken connection', async (t) => {
    const { blob, folder, downloads, answer } = await setUp(t);
    answer('CDN', breakOff(blob), 1);
    await fetchModel(source, silentLogger);
    assert.deepEqual(
      [weightsIn(folder), downloads().at(-1)],
      [weights, 'CDN model.safetensors bytes=1000-'],
    );
  });

  test('give up after repeated disconnects, and resume on the next attempt', async (t) => {
    const { hub, blob, folder, downloads, answer } = await setUp(t);
    answer('CDN', breakOff(blob));
    await refused(
      /the connection to \S+ ended after 1 kB of model\.safetensors \(3 kB\)\. Try again: the download will resume\.$/,
    );
    hub.asAnotherProcess();
    await fetchModel(source, silentLogger);
    assert.deepEqual(
      [weightsIn(folder), downloads().at(-1)],
      [weights, 'CDN model.safetensors bytes=1000-'],
    );
  });

  test('take over from a dead process, and restart if its partial file is corrupt', async (t) => {
    const { hub, blob, folder, downloads } = await setUp(t);
    write(dirname(blob), {});
    const lease = await tryLeaseWithLock(`${blob}.lockstep.lock`, { onWatch: () => assert.fail() });
    assert.ok('release' in lease);
    // What a killed process leaves, whose id is in use again.
    const leftLease = readFileSync(`${blob}.lockstep.lock`);
    await lease.release();
    for (const [left, ranges] of [
      [weights.subarray(0, 500), [' bytes=500-']],
      [weights, []],
      [Buffer.alloc(500), [' bytes=500-', '']],
    ] as const) {
      writeFileSync(`${blob}.lockstep.lock`, leftLease);
      writeFileSync(`${blob}.lockstep.incomplete`, left);
      await fetchModel(source, silentLogger);
      const asked = downloads().flatMap((line) => /^CDN \S+(.*)/.exec(line)?.[1] ?? []);
      assert.deepEqual([weightsIn(folder), asked], [weights, ranges]);
      assert.ok(!readdirSync(dirname(blob)).some((name) => name.includes('.')));
      for (const path of [blob, join(folder, 'model.safetensors')]) rmSync(path);
      hub.asAnotherProcess();
    }
  });

  test('leave a file alone that another process has finished during a suspension', async (t) => {
    const { blob, folder, answer } = await setUp(t);
    answer('CDN', (response) => {
      writeFileSync(`${blob}.lockstep.incomplete`, weights);
      renameSync(`${blob}.lockstep.incomplete`, blob);
      rmSync(`${blob}.lockstep.lock`);
      response.end(weights.subarray(0, 10));
    });
    await fetchModel(source, silentLogger);
    assert.deepEqual(weightsIn(folder), weights);
  });

  test('wait for another process that downloads the same file', async (t) => {
    const { folder, downloads, answer } = await setUp(t);
    let second: Promise<string> | undefined;
    answer('CDN', (response) => {
      second = fetchModel(source, silentLogger);
      // Long enough for a second request to show; the test passes however short that is.
      setTimeout(() => response.end(weights), 100);
    });
    assert.deepEqual([await fetchModel(source, silentLogger), await second], [folder, folder]);
    assert.equal(downloads().filter((line) => line.startsWith('CDN')).length, 1);
  });

  test('discard a file with a wrong hash', async (t) => {
    const { blob, answer } = await setUp(t);
    answer('GET config.json', (response) => response.end('[]'));
    await refused(/config\.json \(1 kB\) does not match the hash/);
    answer('CDN', (response) => response.end(Buffer.alloc(3000)));
    await refused(/model\.safetensors \(3 kB\) does not match the hash/);
    answer('CDN', (response) => response.end(Buffer.alloc(3001)));
    await refused(/sends more bytes of model\.safetensors than expected/);
    assert.ok(!existsSync(blob));
  });

  test('wait after HTTP 429 as long as the hub asks, within limits', async (t) => {
    const { hub, answer } = await setUp(t);
    answer('HEAD', (response) => response.writeHead(429, { 'retry-after': '3600' }).end());
    await refused(
      /status 429 \(too many requests\)\. Try again later, or set HF_TOKEN: accounts have higher rate limits\.$/,
    );
    assert.equal(hub.requests.length, 1);
    for (const [headers, seconds] of [
      [{ ratelimit: '"resolvers";r=0;t=55' }, 55],
      [{ 'retry-after': new Date(0).toUTCString() }, 0],
    ] as const) {
      hub.asAnotherProcess();
      answer('HEAD', (response) => response.writeHead(429, headers).end(), 1);
      // The logger throws, which ends the request before its pause.
      await assert.rejects(pinRevision(source, plainLogger(assert.fail)), {
        message: new RegExp(`Trying again in ${seconds} s\\.$`),
      });
    }
  });

  test('from a plain file server are stored in a folder without revision', async (t) => {
    const { plainFolder } = await setUp(t);
    const files: Files = tiny;
    process.env['HF_ENDPOINT'] = await serve(t, ({ url, method }, response) => {
      const content = files[url!.replace('/someone/tiny/resolve/main/', '')];
      response
        .writeHead(method === 'HEAD' ? 405 : content === undefined ? 403 : 200, {
          etag: `"${'0'.repeat(64)}"`,
        })
        .end(content);
    });
    assert.deepEqual(
      [await fetchModel(source, silentLogger), await pinRevision(source, silentLogger)],
      [plainFolder, source],
    );
    assert.deepEqual([weightsIn(plainFolder), readdirSync(plainFolder).length], [weights, 3]);
  });
});

describe('Hugging Face mirrors and poor networks', () => {
  const redirectTo = (t: TestContext, origin: string): Promise<string> =>
    serve(t, ({ url }, response) => response.writeHead(308, { location: origin + url }).end());

  test('a redirect to the hub is followed, without the token or the password', async (t) => {
    const { hub, folder, answer } = await setUp(t);
    const mirror = await redirectTo(t, hub.environment.HF_ENDPOINT);
    process.env['HF_TOKEN'] = 'hf_secret';
    for (const endpoint of [mirror, mirror.replace('//', '//ada:secret@')]) {
      process.env['HF_ENDPOINT'] = endpoint;
      const sent = new Set<unknown>();
      hub.intercept = (_line, _response, { headers }) => (sent.add(headers.authorization), false);
      assert.equal(await fetchModel(source, silentLogger), folder);
      assert.deepEqual([...sent], [undefined]);
    }
    answer('', (response) => response.writeHead(401).end());
    await assert.rejects(fetchModel('hf:someone/gated', silentLogger), {
      message: new RegExp(`gets no token.* HF_ENDPOINT to ${hub.environment.HF_ENDPOINT}\\.$`),
    });
  });

  test('a file server may redirect to addresses that are signed for GET', async (t) => {
    const { plainFolder } = await setUp(t);
    const store = await serve(t, ({ url, method }, response) => {
      const content = (tiny as Files)[url!.split('/').at(-1)!];
      response.writeHead(method === 'GET' && content !== undefined ? 200 : 403).end(content);
    });
    process.env['HF_ENDPOINT'] = await redirectTo(t, store);
    assert.equal(await fetchModel(source, silentLogger), plainFolder);
    assert.deepEqual(weightsIn(plainFolder), weights);
  });

  test('redirects that lead nowhere are refused', async (t) => {
    const { answer } = await setUp(t);
    answer('', (response) => response.writeHead(302, { location: response.req.url }).end());
    await refused(/redirects the request for config\.json more than 20 times/);
    answer('', (response) => response.writeHead(302, { location: 'data:,{}' }).end());
    await refused(/answers with the status 302 when asked for config\.json/);
  });

  test('the password of HF_ENDPOINT logs in, and is never shown', async (t) => {
    const { hub, folder, logged, log } = await setUp(t);
    const logIn = (login: string): void =>
      void (process.env['HF_ENDPOINT'] = hub.environment.HF_ENDPOINT.replace('//', `//${login}@`));
    hub.intercept = (line, response, { headers }) => {
      const expected = line.startsWith('CDN') ? undefined : `Basic ${btoa('ada:secret/%')}`;
      return headers.authorization !== expected && (response.writeHead(401).end(), true);
    };
    for (const login of ['ada:secret', 'ada:secret/%']) {
      logIn(login);
      await assert.rejects(fetchModel(source, log), (error: Error) => {
        assert.doesNotMatch(inspect(error), /secret/);
        return /HF_ENDPOINT/.test(error.message) && /password/.test(error.message);
      });
    }
    logIn('ada:secret%2F%');
    assert.equal(await fetchModel(source, log), folder);
    assert.doesNotMatch(logged.join(), /secret/);
  });

  test('resets and the status 408 are tried again, at every host', async (t) => {
    const { hub, folder } = await setUp(t);
    const counts = new Map<string, number>();
    hub.intercept = (line, response, { socket }) => {
      const count = counts.get(line) ?? 0;
      counts.set(line, count + 1);
      if (count < 2) socket.resetAndDestroy();
      else if (count === 2) response.writeHead(408).end();
      return count <= 2;
    };
    assert.deepEqual(weightsIn(await fetchModel(source, silentLogger)), weightsIn(folder));
    assert.equal(counts.get('CDN model.safetensors'), 4);
  });

  test('a hub that never answers is given up sooner than one that has', async (t) => {
    const { hub, answer } = await setUp(t);
    answer('', (response) => response.destroy());
    await refused(/does not answer/);
    assert.equal(hub.requests.length, 4);
    answer('CDN', (response) => response.destroy());
    await refused(/does not answer/);
    assert.equal(hub.requests.filter((line) => line.startsWith('CDN')).length, 7);
  });

  test('the variables say how long the hub may be silent', async (t) => {
    const { folder, answer } = await setUp(t);
    for (const [name, start] of [
      ['HF_HUB_ETAG_TIMEOUT', 'HEAD'],
      ['HF_HUB_DOWNLOAD_TIMEOUT', 'GET'],
    ] as const) {
      answer(start, () => {});
      process.env[name] = 'soon';
      await refused(new RegExp(`^${name} takes a number of seconds, not 'soon'`), 'usage');
      process.env[name] = '0.002';
      await refused(new RegExp(`\\(nothing within 0\\.002 s\\).* allow more seconds in ${name}`));
      process.env[name] = '999999999';
    }
    answer('', () => {}, 0);
    assert.equal(await fetchModel(source, silentLogger), folder);
  });

  test("the hub's reason is passed on as text", async (t) => {
    const { answer } = await setUp(t);
    process.env['HF_TOKEN'] = 'hf_secret';
    const reason = Buffer.from('hf_secret\tlacks a “permission”\u009b2J').toString('latin1');
    for (const status of [400, 401, 403, 404, 429, 503]) {
      answer('', (response) => response.writeHead(status, { 'x-error-message': reason }).end());
      await refused(/\(it says: "\*\*\* lacks a “permission”�2J"\)/);
    }
  });
});

describe('Hugging Face token', () => {
  const closed = async (t: TestContext) => {
    const { hub, answer } = await setUp(t);
    const atCdn: unknown[] = [];
    hub.intercept = (line, response, { headers }) => {
      if (line.startsWith('CDN')) return atCdn.push(headers.authorization) === 0;
      return headers.authorization !== 'Bearer hf_secret' && (response.writeHead(401).end(), true);
    };
    return { hub, answer, atCdn };
  };

  test('from `hf auth login` opens a gated model and goes to no other host', async (t) => {
    const { hub, atCdn } = await closed(t);
    write(hub.environment.HF_HOME, { token: 'hf_secret\n' });
    process.env['HF_HUB_DISABLE_IMPLICIT_TOKEN'] = '1';
    await refused(/unset HF_HUB_DISABLE_IMPLICIT_TOKEN/);
    for (const name of ['HF_TOKEN', 'HUGGING_FACE_HUB_TOKEN']) {
      process.env[name] = 'hf_secret';
      await refused(/unset HF_HUB_DISABLE_IMPLICIT_TOKEN/);
      delete process.env[name];
    }
    delete process.env['HF_HUB_DISABLE_IMPLICIT_TOKEN'];
    await fetchModel(
      source,
      plainLogger((sentence) => assert.doesNotMatch(sentence, /secret/)),
    );
    assert.deepEqual(atCdn, [undefined]);
  });

  test('does not block a public model when expired', async (t) => {
    const { hub, folder } = await setUp(t);
    process.env['HF_TOKEN'] = 'hf_expired';
    hub.intercept = (_, response, { headers }) =>
      headers.authorization !== undefined && (response.writeHead(401).end(), true);
    assert.equal(await fetchModel(source, silentLogger), folder);
  });

  test('errors for a missing or rejected token never reveal it', async (t) => {
    const { hub, answer } = await closed(t);
    const refusedSafely = (message: RegExp, code = 'init-invalid'): Promise<void> =>
      assert.rejects(fetchModel(source, silentLogger), (error: LockstepError) => {
        assert.deepEqual([error.code, /secret/.test(inspect(error))], [code, false]);
        assert.match(error.message, message);
        return true;
      });
    await refusedSafely(
      /the model is private or gated\. Check the name, set HF_TOKEN to a token that may read it, or give a folder\.$/,
    );
    write(hub.environment.HF_HOME, { token: 'hf_secret' });
    process.env['HF_TOKEN'] = 'hf_secret2';
    await refusedSafely(
      /see \S+\/someone\/tiny with the account of the token in HF_TOKEN, which may have to accept conditions/,
    );
    process.env['HF_TOKEN'] = 'hf_secret and more';
    await refusedSafely(/^HF_TOKEN contains characters that are invalid in a token/, 'usage');
    process.env['HF_TOKEN'] = 'hf_secret';
    // Its description is for everybody, its weights are not.
    answer('HEAD model.safetensors', (response) =>
      response.writeHead(403, { 'x-error-code': 'GatedRepo' }).end(),
    );
    await refusedSafely(/which may have to accept conditions/);
  });
});

describe('Hugging Face error messages', () => {
  test('explain a missing network', async (t) => {
    (await setUp(t)).answer('', (response) => response.destroy());
    await refused(
      /^hf:someone\/tiny cannot be fetched: \S+ does not answer \([\w ]+\)\. Check the network, name its proxy in HTTPS_PROXY/,
    );
  });

  test('explain a blocking proxy', async (t) => {
    await setUp(t);
    const proxy = createServer().on('connect', (_, socket) =>
      socket.end('HTTP/1.1 403 Forbidden\r\n\r\n'),
    );
    await new Promise<void>((resolve) => void proxy.listen(0, '127.0.0.1', resolve));
    t.after(() => proxy.close());
    const { port } = proxy.address() as AddressInfo;
    Object.assign(process.env, {
      HF_ENDPOINT: 'https://hub.example',
      HTTPS_PROXY: `http://ada:secret@127.0.0.1:${port}`,
    });
    await refused(
      /does not answer \(Proxy response \(403\).*\)\. Check the network and the proxy http:\/\/127\.0\.0\.1:\d+, set HF_END/,
    );
  });

  test('explain a 403 from the CDN or a mirror', async (t) => {
    const { hub, answer } = await setUp(t);
    answer('CDN', (response) => response.writeHead(403).end());
    await refused(
      /keeps model\.safetensors at another host, and (\S+) answers with the status 403\. Have your network allow \1, or set/,
    );
    hub.asAnotherProcess();
    answer('HEAD model.safetensors', (response) => response.writeHead(403).end());
    await refused(
      /answers with the status 403 when asked for model\.safetensors\. Check what your token and your network allow/,
    );
  });

  test('explain an unknown model, and one without safetensors', async (t) => {
    await setUp(t, { 'config.json': '{}', 'pytorch_model.bin': '' });
    await refused(
      /it has neither model\.safetensors nor model\.safetensors\.index\.json\. Save it with save_pretrained/,
    );
    await assert.rejects(fetchModel('hf:someone/other', silentLogger), {
      message: /has no such model, or the model is private or gated/,
    });
  });

  test('explain a server error', async (t) => {
    const { hub, answer } = await setUp(t);
    answer('', (response) => response.writeHead(503, { 'retry-after': '0' }).end());
    await refused(/answers with the status 503\. Try again later\.$/);
    assert.equal(hub.requests.length, 7);
  });

  test('explain a model larger than the free disk space', async (t) => {
    const { answer } = await setUp(t);
    answer('HEAD model.safetensors', (response) =>
      response.writeHead(200, { 'content-length': 1e15 }).end(),
    );
    await refused(
      /^Cannot write \S+model\.safetensors: 1000000\.0 GB are needed, and .* free\. Make room there, or set HF_HUB_CACHE/,
      'disk',
    );
  });

  test('explain a disk that fills up during the download', async (t) => {
    const disk = smallDisk(t, 64);
    if (disk === undefined) return;
    const { hub } = await setUp(t);
    process.env['HF_HUB_CACHE'] = disk;
    // Its length is not known before.
    hub.intercept = (line, response) =>
      line.endsWith('.safetensors') && (response.write(Buffer.alloc(1e5)), response.end(), true);
    await refused(
      /^Cannot write \S+model\.safetensors: the disk is full \(ENOSPC\)\. Make room there/,
      'disk',
    );
    assert.doesNotMatch(readdirSync(disk, { recursive: true }).join(), /incomplete/);
  });

  test('explain invalid model names and mirror URLs', async (t) => {
    const { hub } = await setUp(t);
    for (const name of [
      'hf:tiny',
      'hf:../tiny',
      'hf:a/b/c',
      'hf:someone/..',
      'hf:',
      'hf:a/b@',
      'hf:a/b@../c',
    ])
      await assert.rejects(fetchModel(name, silentLogger), {
        code: 'init-invalid',
        message: /write OWNER\/NAME or OWNER\/NAME@REVISION, as in/,
      });
    await assert.rejects(fetchFile(source, '../config.json', silentLogger), {
      message: /is not a file in a model's folder/,
    });
    process.env['HF_ENDPOINT'] = 'localhost';
    await refused(/^HF_ENDPOINT is not the URL of a mirror/, 'usage');
    assert.deepEqual(hub.requests, []);
  });
});
