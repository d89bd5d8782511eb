import assert from 'node:assert/strict';
import { mkdtemp, readdir, rm, truncate, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { roomInCache } from '../common/cache.ts';
import { createPixelCache } from './pixel-cache.ts';
import { copyWindow } from './pixels.ts';

const [width, height, channels] = [300, 260, 3];
const pixels = new Uint8Array(width * height * channels).map((_, at) => (at * 7919) % 251);
const image = { width, height, channels, pixels };

/** A photograph that does not fit into memory. Each `start` stands for a new process. */
async function setUp(t: TestContext, cache = 'pixels') {
  const root = await mkdtemp(join(tmpdir(), 'lockstep-pixels-'));
  t.after(() => rm(root, { recursive: true }));
  const [path, folder] = [join(root, 'photo'), join(root, cache)];
  await writeFile(path, 'one');
  const decode = t.mock.fn(() => image);
  const start = (roomOf: typeof roomInCache = async () => Infinity) =>
    createPixelCache(
      { count: 1, filePixels: width * height, bytes: pixels.length },
      { memoryBytes: 1000, folder, roomOf },
    );
  return { path, folder, decode, start };
}

describe('createPixelCache', () => {
  test('decodes once, and reads any window from the disk', async (t) => {
    const { path, decode, start } = await setUp(t);
    for (const left of [0, 100, 127, 128, 256, 299])
      for (const side of [1, 28, 32, 200]) {
        const window = { left, top: left % height, width: side, height: side };
        assert.deepEqual(
          (await start()).open(path, '', decode).read(window),
          copyWindow(image, window),
        );
      }
    assert.equal(decode.mock.callCount(), 1);
    assert.match((await start()).notes[0]!, /take 234 kB in .*pixels\.$/);
  });

  test('decodes again for another variant, a changed file or a damaged cache', async (t) => {
    const { path, folder, decode, start } = await setUp(t);
    const opened = (await start()).open(path, '', decode);
    await truncate(join(folder, (await readdir(folder))[0]!), 5000);
    assert.deepEqual(opened.read(), image);
    assert.deepEqual((await start()).open(path, '', decode).read(), image);
    (await start()).open(path, 'grey', decode);
    await writeFile(path, 'other');
    (await start()).open(path, '', decode);
    assert.equal(decode.mock.callCount(), 5);
  });

  test('writes nothing to a disk without room', async (t) => {
    const { path, folder, decode, start } = await setUp(t);
    assert.deepEqual((await start(async () => 1000)).open(path, '', decode).read(), image);
    assert.deepEqual(await readdir(folder), []);
  });

  test('works without a cache folder, and says so', async (t) => {
    const { path, decode, start } = await setUp(t, 'photo/pixels');
    assert.deepEqual((await start()).open(path, '', decode).read(), image);
    assert.match((await start(roomInCache)).notes[0]!, /room for 0 bytes more.*XDG_CACHE_HOME/);
  });
});
