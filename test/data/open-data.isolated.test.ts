/**
 * Data that is larger than what is kept in memory: read by a thread, hashed once, refused as small
 * data is.
 */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { mkdir, mkdtemp, open, readdir, rm, utimes, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import {
  LockstepError,
  loggerFrom,
  plainLogger,
  type Recipe,
  type RunSettings,
} from '@lockstep/shared';
import { createIdStream, maximumResidentBytes } from '@lockstep/data';
import { npy, writeFiles } from '../../packages/data/src/testing.ts';
import { advance, startOfRun } from '../../packages/coordinator/src/training/core/cursor.ts';
import { openHeldOut } from '../../packages/coordinator/src/training/data/held-out.ts';
import {
  type OpenData,
  openData,
  type OpenDataOptions,
  type ReadOptions,
} from '../../packages/coordinator/src/training/data/open-data.ts';

const seed = 3;
const batchSize = 5;
const rowBytes = 2 ** 20;
const count = maximumResidentBytes / rowBytes + 1;
let directory: string;
let cache: string | undefined;
let images: string;

/** A sparse file: each image begins with its number, and is black otherwise. */
before(async () => {
  directory = await mkdtemp(join(tmpdir(), 'lockstep-large-'));
  cache = process.env['XDG_CACHE_HOME'];
  process.env['XDG_CACHE_HOME'] = join(directory, 'cache');
  await mkdir(join(directory, 'data'));
  images = join(directory, 'data', 'train-images-idx3-ubyte');
  await writeFile(images, header([count, 1024, 1024]));
  const file = await open(images, 'r+');
  for (let id = 0; id < count; id += 1)
    await file.write(Uint8Array.of(id & 255, id >> 8), 0, 2, 16 + id * rowBytes);
  await file.truncate(16 + count * rowBytes);
  await file.close();
  await writeFile(
    join(directory, 'data', 'train-labels-idx1-ubyte'),
    Buffer.concat([header([count]), Buffer.alloc(count, 7)]),
  );
});
after(async () => {
  if (cache === undefined) delete process.env['XDG_CACHE_HOME'];
  else process.env['XDG_CACHE_HOME'] = cache;
  await rm(directory, { recursive: true, force: true });
});

function header(shape: readonly number[]): Buffer {
  return Buffer.from([
    0,
    0,
    8,
    shape.length,
    ...shape.flatMap((size) => [size >>> 24, (size >>> 16) & 255, (size >>> 8) & 255, size & 255]),
  ]);
}

const recipe = (classes: number): Recipe =>
  ({
    name: 'large',
    data: {
      image: { shape: [rowBytes], range: [0, 1] },
      label: { shape: [], dtype: 'int32', classes },
    },
    phases: [{ inputs: ['image', 'label'] }],
  }) as unknown as Recipe;

function reading(logged: string[], classes = 8, recompute = false): OpenDataOptions & ReadOptions {
  const request = { path: join(directory, 'data'), split: 'train' } as const;
  return {
    request,
    recipe: recipe(classes),
    seed,
    batchSize,
    batchSizeFor: () => batchSize,
    recompute,
    log: plainLogger((sentence) => logged.push(sentence)),
  };
}

/** A directory with one array of two samples. */
async function arrayFile(
  name: string,
  type: string,
  elements: Uint8Array | Float32Array,
): Promise<string> {
  const path = join(directory, name);
  await writeFiles(path, { 'x.npy': npy(type, [2, 2], elements) });
  return path;
}

describe('opened training data', () => {
  test('batches follow the ID stream, and the SHA-256 is cached until a file changes', async () => {
    const logged: string[] = [];
    const data = await openData(reading(logged));
    const hash = createHash('sha256');
    const zeros = new Uint8Array(rowBytes - 2);
    hash.update(header([count, 1024, 1024]));
    for (let id = 0; id < count; id += 1)
      hash.update(Uint8Array.of(id & 255, id >> 8)).update(zeros);
    assert.equal(
      data.sha256,
      hash
        .update(header([count]))
        .update(Buffer.alloc(count, 7))
        .digest('hex'),
    );
    assert.deepEqual(logged, [
      `Reading all of the data once, for its SHA-256: IDX files in ${join(directory, 'data')}.`,
    ]);

    const plan = {
      run: { seed, batchSize } as unknown as RunSettings,
      phases: [{ name: 'p', updates: [], repeat: 1, readsData: true }],
    };
    const batches = data.batches(plan);
    const stream = createIdStream(seed, count);
    const memory = new Uint8Array(batches.bytes);
    let cursor = startOfRun;
    for (let round = 0; round < 60; round += 1) {
      await batches.until(cursor);
      const samples = batches.at(cursor)!.gather([{ start: 1, end: 4 }], memory);
      const ids = [0, 1, 2].map(
        (row) => samples[row * rowBytes]! + 256 * samples[row * rowBytes + 1]!,
      );
      assert.deepEqual(ids, [...stream.idsAt(cursor.samplePosition + 1, 3)]);
      assert.deepEqual([...new Int32Array(samples.slice(3 * rowBytes).buffer)], [7, 7, 7]);
      cursor = advance(plan, cursor);
    }
    await data.close();

    const again: string[] = [];
    const second = await openData(reading(again));
    await second.close();
    assert.deepEqual([second.sha256, again], [data.sha256, []]);
    assert.equal((await readdir(join(directory, 'cache', 'lockstep', 'data-sha256'))).length, 1);
    const verified = await openData(reading(again, 8, true));
    await verified.close();
    assert.equal(again.length, 1, '--verify-data reads it again');
    await utimes(images, 1, 1);
    await (await openData(reading(again))).close();
    assert.equal(again.length, 2, 'so does another time of change');
  });

  test('evaluations read their split in order, batch by batch', async () => {
    const evaluations = [
      { name: 'seen', split: 'train' as const, inputs: ['image', 'label'], metrics: () => ({}) },
    ];
    const heldOut = await openHeldOut(evaluations, reading([]));
    assert.deepEqual(heldOut.counts, [count]);
    const memory = new Uint8Array(heldOut.bytes);
    for (const batch of [
      { evaluation: 0, start: 0, count: 5 },
      { evaluation: 0, start: 255, count: 2 },
    ]) {
      await heldOut.until(batch);
      assert.equal(heldOut.until(batch), undefined);
      const samples = heldOut.at(batch).gather([{ start: 1, end: batch.count }], memory);
      const ids = Array.from(
        { length: batch.count - 1 },
        (_, row) => samples[row * rowBytes]! + 256 * samples[row * rowBytes + 1]!,
      );
      assert.deepEqual(
        ids,
        ids.map((_, row) => batch.start + 1 + row),
      );
    }
    await heldOut.close();
    await assert.rejects(
      openHeldOut(evaluations, reading([], 7)),
      /field 'label': sample 0 has the value 7/,
    );
    const missing = openHeldOut([{ ...evaluations[0]!, split: 'test' }], reading([]));
    await assert.rejects(
      missing,
      (error) => error instanceof LockstepError && error.code === 'data-invalid',
    );
  });

  test('rejects out-of-range labels without leaking a thread', async () => {
    await assert.rejects(
      openData(reading([], 7)),
      (error) =>
        error instanceof LockstepError &&
        /field 'label': sample 0 has the value 7, and the recipe 'large' has 7 classes/.test(
          error.message,
        ),
    );
  });

  test('a file truncated during reading fails with a clear error instead of hanging', async () => {
    const data = await openData(reading([]));
    const file = await open(images, 'r+');
    await file.truncate(16 + rowBytes);
    await file.close();
    const plan = {
      run: { seed, batchSize } as unknown as RunSettings,
      phases: [{ name: 'p', updates: [], repeat: 1, readsData: true }],
    };
    await assert.rejects(
      data.batches(plan).until(startOfRun)!,
      (error) =>
        error instanceof LockstepError &&
        /train-images-idx3-ubyte: the file ends after \d+ bytes, before the requested sample/.test(
          error.message,
        ),
    );
    await data.close();
  });

  test('reading booleans as pixels changes the data hash, but not the files hash', async () => {
    const request = {
      path: await arrayFile('masks', '|b1', Uint8Array.of(0, 1, 1, 0)),
      split: 'train',
    } as const;
    const openAs = async (spec: object): Promise<OpenData> => {
      const masks = {
        name: 'masks',
        data: { x: { shape: [2], ...spec } },
        phases: [{ inputs: ['x'] }],
      } as unknown as Recipe;
      return openData({ ...reading([]), request, recipe: masks });
    };
    const numbers = await openAs({ dtype: 'int32' });
    const pixels = await openAs({ range: [0, 1] });
    assert.equal(numbers.sha256, numbers.filesSha256);
    assert.equal(pixels.filesSha256, numbers.filesSha256);
    assert.notEqual(pixels.sha256, numbers.sha256);
  });

  test('warns about non-finite values before training, and remembers them for later errors', async () => {
    const request = {
      path: await arrayFile('floats', '<f4', Float32Array.of(0, 1, NaN, NaN)),
      split: 'train',
    } as const;
    const floats = {
      name: 'floats',
      data: { x: { shape: [2], dtype: 'float32' } },
      phases: [{ inputs: ['x'] }],
    } as unknown as Recipe;
    const logged: unknown[] = [];
    const data = await openData({
      ...reading([]),
      request,
      recipe: floats,
      log: loggerFrom((level) => (sentence) => void logged.push([sentence, level])),
    });
    const sentence = `${join(request.path, 'x.npy')}, field 'x': sample 1 holds NaN, which is not finite.`;
    assert.deepEqual([logged, data.flaw()], [[[sentence, 'warn']], sentence]);
  });

  test('prefetches large in-memory batches unless workers cache the data', async (t) => {
    const mnist = {
      name: 'mnist',
      real: { shape: [784], range: [0, 1] },
      phases: [{ inputs: ['real'] }],
    } as unknown as Recipe;
    const firstRows = async (size: number, isPrivate?: true) => {
      const data = await openData({
        ...reading([]),
        request: { path: undefined, split: 'train', isPrivate },
        recipe: mnist,
        batchSizeFor: () => size,
      });
      t.after(() => data.close());
      const run = { seed, batchSize: size } as unknown as RunSettings;
      const batches = data.batches({
        run,
        phases: [{ name: 'p', updates: [], repeat: 1, readsData: true }],
      });
      const waiting = batches.until(startOfRun);
      await waiting;
      const rows = batches
        .at(startOfRun)!
        .gather([{ start: 4, end: 8 }], new Uint8Array(batches.bytes));
      return { isReadAhead: waiting !== undefined, rows: [...rows] };
    };
    const small = await firstRows(128, true);
    const large = await firstRows(2048, true);
    assert.deepEqual([small.isReadAhead, large.isReadAhead], [false, true]);
    assert.deepEqual(await firstRows(2048), small);
    assert.deepEqual(large.rows, small.rows);
  });
});
