import assert from 'node:assert/strict';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { type RunBases, sha256, silentLogger } from '@lockstep/shared';
import { scratchDirectory } from '../../../shared/src/disk/testing.ts';
import { startMockHub } from '../hub/testing.ts';
import { cachedBaseFile } from './base-files.ts';
import { obtainBases, type ReadPiece } from './obtain-bases.ts';

const content = Buffer.from('the weights of a base, in pieces of sixteen bytes');
const file = {
  name: 'model.safetensors',
  bytes: content.length,
  sha256: sha256(content),
  path: '/elsewhere/model.safetensors',
};

function useEnvironment(t: TestContext, environment: Readonly<Record<string, string>>): void {
  for (const [name, value] of Object.entries(environment)) {
    const before = process.env[name];
    process.env[name] = value;
    t.after(
      () => void (before === undefined ? delete process.env[name] : (process.env[name] = before)),
    );
  }
}

/**
 * Obtains the file from a coordinator that has `bytes`. Resolves with its path, and where the
 * pieces began that were asked for.
 */
async function obtain(base: Partial<RunBases[string]> = {}, bytes = content) {
  const starts: number[] = [];
  const read: ReadPiece = async (_, start) => (
    starts.push(start),
    bytes.subarray(start, start + 16)
  );
  const bases = await obtainBases(
    { base: { sha256: file.sha256, files: [file], ...base } },
    read,
    silentLogger,
  );
  return { path: bases['base']!.files[0]!.path, starts };
}

describe('fetching base models', () => {
  test('downloads a file from the coordinator once, and again if corrupt', async (t) => {
    useEnvironment(t, { XDG_CACHE_HOME: scratchDirectory(t) });
    const { path, starts } = await obtain();
    assert.deepEqual([readFileSync(path), starts], [content, [0, 16, 32, 48]]);
    assert.deepEqual(await obtain(), { path, starts: [] });
    writeFileSync(path, content.subarray(1));
    assert.deepEqual(readFileSync((await obtain()).path), content);
  });

  test("two workers on one machine resume a killed worker's download", async (t) => {
    useEnvironment(t, { XDG_CACHE_HOME: scratchDirectory(t) });
    mkdirSync(dirname(cachedBaseFile(file)), { recursive: true });
    writeFileSync(`${cachedBaseFile(file)}.partial`, content.subarray(0, 20));
    for (const { path, starts } of await Promise.all([obtain(), obtain()])) {
      assert.deepEqual(readFileSync(path), content);
      assert.ok(starts.every((start) => start >= 20));
    }
  });

  test('a file that has changed on the coordinator is refused, and not kept', async (t) => {
    useEnvironment(t, { XDG_CACHE_HOME: scratchDirectory(t) });
    await assert.rejects(obtain({}, Buffer.alloc(content.length)), {
      code: 'init-invalid',
      message: /arrived with a SHA-256 that differs/,
    });
    assert.ok(!existsSync(cachedBaseFile(file)));
  });

  test("tries the coordinator's path, then the hub, then a transfer", async (t) => {
    const hub = await startMockHub(t);
    useEnvironment(t, hub.environment);
    const source = `hf:some/base@${hub.publish('some/base', { 'config.json': '{}', [file.name]: content })}`;
    const newer = `hf:some/base@${hub.publish('some/base', { 'config.json': '{}', [file.name]: 'newer' })}`;
    const path = join(scratchDirectory(t), file.name);
    writeFileSync(path, content);
    assert.deepEqual(await obtain({ source, files: [{ ...file, path }] }), { path, starts: [] });
    assert.deepEqual(hub.requests, []);
    const fetched = await obtain({ source });
    assert.deepEqual([readFileSync(fetched.path), fetched.starts], [content, []]);
    assert.equal((await obtain({ source: newer })).path, cachedBaseFile(file));
  });
});
