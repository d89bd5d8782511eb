/** Data in zip, tar and Parquet files, and archives that are refused. */
import assert from 'node:assert/strict';
import { mkdtemp, readdir, rename, rm, utimes } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { zipSync } from 'fflate';
import { parquetWriteBuffer } from 'hyparquet-writer';
import { PNG } from 'pngjs';
import { Header, type HeaderData } from 'tar/header';
import { checkMutations } from '../../../../test/support/mutations.ts';
import { holdRenames } from '../../../shared/src/disk/testing.ts';
import type { DataRequest } from '../common/data-request.ts';
import { loadDataset } from '../plan-data.ts';
import { readText, refused, samplesOf, warnings, writeFiles } from '../testing.ts';

let directory: string;
beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'lockstep-archives-'));
  process.env['XDG_CACHE_HOME'] = join(directory, '.cache');
});
afterEach(() => rm(directory, { recursive: true, force: true }));

type Files = Readonly<Record<string, Uint8Array | string>>;
const png = PNG.sync.write(new PNG({ width: 1, height: 1 }));
const open = (name = '.', more: Partial<DataRequest> = {}) =>
  loadDataset({ path: join(directory, name), split: 'train', ...more });
const zip = (files: Files): Uint8Array =>
  zipSync(
    Object.fromEntries(
      Object.entries(files).map(([name, content]) => [name, Buffer.from(content)]),
    ),
    { level: 0 },
  );

function header(data: HeaderData): Buffer {
  const block = Buffer.alloc(512);
  new Header({ type: 'File', size: 0, ...data }).encode(block);
  return block;
}

function tar(files: Files, ...more: Buffer[]): Buffer {
  const entries = Object.entries(files).flatMap(([path, content]) => [
    header({ path, size: content.length }),
    Buffer.from(content),
    Buffer.alloc(-content.length & 511),
  ]);
  return Buffer.concat([...entries, ...more, Buffer.alloc(1024)]);
}

const pets = {
  'pets/train/cats/1.png': png,
  'pets/train/dogs/1.png': png,
  'pets/test/dogs/2.png': png,
  '__MACOSX/pets/._1.png': 'x',
};

const changed = (bytes: Uint8Array, change: (copy: Buffer) => unknown): Buffer => {
  const copy = Buffer.from(bytes);
  change(copy);
  return copy;
};
/** A zip archive whose directory says that its file has 4 GB. */
const huge = changed(zipSync({ 'a.txt': new Uint8Array(999) }), (bytes) =>
  bytes.writeUInt32LE(4e9, bytes.lastIndexOf('PK\x01\x02') + 24),
);

describe('data in archives', () => {
  for (const [name, archive] of Object.entries({
    'a.zip': zip(pets),
    'a.tar': tar(pets),
    'a.tar.gz': gzipSync(tar(pets)),
  }))
    test(`${name} reads like its unpacked folder, and is ignored beside that folder`, async () => {
      await writeFiles(directory, { [name]: archive });
      const packed = await open(name);
      assert.deepEqual(samplesOf(packed), [
        'pets/train/cats/1.png: cats',
        'pets/train/dogs/1.png: dogs',
      ]);
      assert.deepEqual(samplesOf(await open('.', { split: 'test' })), [
        `${name}/pets/test/dogs/2.png: dogs`,
      ]);
      await writeFiles(directory, { ...pets, 'pets/test/cats/3.png': png });
      assert.equal((await open()).computeSha256(), packed.computeSha256());
    });

  test('reads WebDataset shards with classes, captions and extra images', async () => {
    const shard = (cls: string, txt: string) =>
      tar({ '0.png': png, '0.seg.png': png, '0.cls': cls, '0.txt': txt });
    await writeFiles(directory, {
      'train-00.tar': shard('7', 'a cat'),
      'train-01.tar': shard('3', 'a dog'),
      'val-00.tar': shard('3', 'cat'),
      'train-00_stats.json': '{}',
    });
    assert.deepEqual(samplesOf(await open()), [
      'train-00.tar/0.png: 7: a cat',
      'train-01.tar/0.png: 3: a dog',
    ]);
    assert.deepEqual(samplesOf(await open('.', { split: 'test' })), ['val-00.tar/0.png: 3: cat']);
  });

  test('reads nested archives with a table beside them, as in Kaggle downloads', async () => {
    const train = zip({ 'train/a.png': png, 'train/b.png': png });
    await writeFiles(directory, {
      'all.zip': zip({
        'train.zip': train,
        'test.zip': zip({ 'test/c.png': png }),
        'labels.csv': 'id,breed\na,pug\nb,husky\n',
      }),
    });
    assert.deepEqual(samplesOf(await open('all.zip')), [
      'train.zip/train/a.png: pug',
      'train.zip/train/b.png: husky',
    ]);
  });

  test('reads tables and texts inside archives', async () => {
    await writeFiles(directory, {
      'a/homes.zip': zip({ 'homes/train.csv': 'a,b\n1,2\n3,4\n', 'homes/test.csv': 'a,b\n5,6\n' }),
      'a/README.md': 'Homes',
    });
    assert.deepEqual(
      [(await open('a')).count, (await open('a/homes.zip', { split: 'test' })).count],
      [2, 1],
    );
    await writeFiles(directory, {
      'book.tgz': gzipSync(tar({ 'book.txt': 'Once upon a time\n' })),
    });
    assert.equal(await readText(join(directory, 'book.tgz')), 'Once upon a time\n');
  });

  test("reads Hugging Face's Parquet files of images", async () => {
    const features = { label: { _type: 'ClassLabel', names: ['dog', 'cat'] } };
    const shard = (labels: number[]) =>
      new Uint8Array(
        parquetWriteBuffer({
          columnData: [
            { name: 'image', data: labels.map(() => png), type: 'BYTE_ARRAY' },
            { name: 'label', data: labels, type: 'INT32' },
            { name: 'text', data: labels.map((label) => `pet ${'ab'[label]}`), type: 'STRING' },
          ],
          kvMetadata: [{ key: 'huggingface', value: JSON.stringify({ info: { features } }) }],
        }),
      );
    await writeFiles(directory, {
      'README.md': 'Pets',
      'data/train-00000-of-00001.parquet': shard([1, 0]),
      'data/test-00000-of-00001.parquet': shard([-1]),
      'data/validation-00000-of-00001.parquet': shard([0]),
    });
    const dataset = await open();
    assert.deepEqual(
      samplesOf(dataset).map((each) => each.replace(/.*\//, '')),
      ['1.png: cat: pet b', '2.png: dog: pet a'],
    );
    assert.deepEqual(warnings(dataset), []);
    assert.deepEqual(samplesOf(await open('.', { split: 'test' })), [
      'data/validation-00000-of-00001.parquet/1.png: dog: pet a',
    ]);
  });

  for (const [name, archive, says] of [
    [
      'above.zip',
      zip({ '../a.png': png }),
      /a path that leads outside the archive, "\.\.\/a\.png"/,
    ],
    ['above.tar', tar({ 'a/../../a.png': png }), /a path that leads outside the archive/],
    ['absolute.tar', tar({ '/a.png': png }), /a path that leads outside the archive/],
    [
      'link.tar',
      tar({}, header({ path: 'a.png', type: 'SymbolicLink', linkpath: '../b.png' })),
      /a path that leads outside the archive/,
    ],
    ['huge.zip', huge, /holds more than 268 MB, and archives may hold 100 times their size/],
    ['huge.tgz', gzipSync(tar({}, header({ path: 'a.txt', size: 4e9 }))), /holds more than 268 MB/],
    ['cut.tar', tar(pets).subarray(0, 2048), /cannot be unpacked: the archive is truncated/],
    ['cut.tgz', gzipSync(tar(pets)).subarray(0, 100), /cannot be unpacked: unexpected end/],
    ['cut.zip', zip(pets).subarray(0, 100), /cannot be unpacked/],
    [
      'damaged.zip',
      changed(zip({ 'a.txt': 'some text' }), (bytes) => bytes.write('S', bytes.indexOf('some'))),
      /the entry a\.txt is damaged/,
    ],
  ] as const)
    test(`rejects ${name} and leaves no files behind`, async () => {
      await writeFiles(directory, { [name]: archive });
      await assert.rejects(open(name), refused(says));
      assert.deepEqual(await readdir(join(directory, '.cache/lockstep/unpacked')), []);
    });

  test('a mutated zip or tar file is refused, or unpacks to the same files every time', async () => {
    const files = { 'cats/1.png': png, 'dogs/1.png': png };
    const valid = [
      ['pets.zip', zip(files)],
      ['pets.tar', tar(files)],
    ] as const;
    await writeFiles(directory, { 'nul.zip': zip({ 'a\0.png': png }) });
    await assert.rejects(open('nul.zip'), refused(/is damaged: it has the name/));
    let copies = 0;
    for (const [name, archive] of valid)
      await checkMutations(
        [archive],
        async (bytes) => {
          // Another time of change keeps the cache from answering.
          await writeFiles(directory, { [name]: bytes });
          copies += 1;
          await utimes(join(directory, name), copies, copies);
          return samplesOf(await open(name));
        },
        { runs: 120 },
      );
  });
});

describe('an archive whose unpacked files a virus scanner holds', () => {
  test('is opened when the scanner lets go', async (t) => {
    await writeFiles(directory, { 'a.zip': zip({ 'one.png': png, 'two.png': png }) });
    let attempts = 0;
    holdRenames(t, () => (attempts += 1) < 3);
    assert.equal((await open('a.zip')).count, 2);
  });

  test('stays unpacked if it does not, and the advice makes it usable', async (t) => {
    await writeFiles(directory, { 'a.zip': zip({ 'one.png': png, 'two.png': png }) });
    const release = holdRenames(t, () => true);
    const message = await open('a.zip').then(String, (error) => error.message);
    const [, from, to] = /scanner, holds (.+) \(EACCES\).* rename it to (.+), and run/.exec(
      message,
    )!;
    release();
    await rename(from!, to!);
    holdRenames(t, () => true);
    assert.equal((await open('a.zip')).count, 2);
  });
});
