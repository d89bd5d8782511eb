import assert from 'node:assert/strict';
import { mkdtemp, readdir, readFile, rm, truncate, utimes, writeFile } from 'node:fs/promises';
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

  test('shares a file among copies of an image', async (t) => {
    const { path, decode, start } = await setUp(t);
    await writeFile(`${path}-copy`, 'one');
    for (const each of [path, `${path}-copy`]) (await start()).open(each, '', decode);
    assert.equal(decode.mock.callCount(), 1);
    assert.doesNotMatch((await start(async () => 0)).notes[0]!, /do not fit/);
  });

  test('gives the right pixels whichever bytes are damaged, and repairs the file', async (t) => {
    const { path, folder, decode, start } = await setUp(t);
    (await start()).open(path, '', decode);
    const file = join(folder, (await readdir(folder))[0]!);
    const whole = await readFile(file);
    for (const [from, to] of [
      [0, 1],
      [16, whole.length],
      [100_000, 100_002],
      [whole.length - 9, whole.length - 7],
    ]) {
      const cache = await start();
      await writeFile(file, Buffer.from(whole).fill(0, from, to));
      assert.deepEqual(cache.open(path, '', decode).read(), image);
      cache.open(path, '', decode);
      assert.ok(whole.equals(await readFile(file)));
    }
  });

  test('removes the least recently used files for room, but none of its own', async (t) => {
    const { path, folder, decode, start } = await setUp(t);
    const names: string[] = [];
    for (const daysAgo of [2, 3, 1]) {
      (await start()).open(path, `${daysAgo}`, decode);
      names.push((await readdir(folder)).find((name) => !names.includes(name))!);
      const time = new Date(Date.now() - daysAgo * 86_400_000);
      await utimes(join(folder, names.at(-1)!), time, time);
    }
    const cache = await start(async () => 0);
    const leftAfter = async (...variants: string[]) => {
      for (const variant of variants) cache.open(path, variant, decode);
      const now = await readdir(folder);
      return [now.length, ...names.map((name) => now.includes(name))];
    };
    assert.deepEqual(await leftAfter('new'), [3, true, false, true]);
    assert.deepEqual(await leftAfter('2', 'newer', 'too many'), [3, true, false, false]);
  });

  test('writes nothing to a disk without room', async (t) => {
    const { path, folder, decode, start } = await setUp(t);
    assert.deepEqual((await start(async () => 1000)).open(path, '', decode).read(), image);
    assert.deepEqual(await readdir(folder), []);
  });

  test('works without a cache folder, and says so', async (t) => {
    const { path, decode, start } = await setUp(t, 'photo/pixels');
    assert.deepEqual((await start()).open(path, '', decode).read(), image);
    assert.match((await start(roomInCache)).notes[0]!, /room for 0 bytes\..*XDG_CACHE_HOME/);
  });
});
