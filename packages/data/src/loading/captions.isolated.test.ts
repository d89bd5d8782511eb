/** Where captions of images are found, and how they become numbers. */
import assert from 'node:assert/strict';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, test } from 'node:test';
import { PNG } from 'pngjs';
import type { DataRequest } from '../common/data-request.ts';
import type { Dataset } from '../common/dataset.ts';
import { createListings } from '../common/listings.ts';
import { captionField } from '../images/caption-field.ts';
import { loadDataset } from '../plan-data.ts';
import { refused, said } from '../testing.ts';
import { givenData } from './field-specs.ts';
import { inferFilesAt } from './infer-spec.ts';

let directory: string;
beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'lockstep-captions-'));
});
afterEach(() => rm(directory, { recursive: true, force: true }));

const imageFile = PNG.sync.write(
  Object.assign(new PNG({ width: 1, height: 1 }), { data: Buffer.of(1, 2, 3, 255) }),
);

async function write(
  files: Readonly<Record<string, string | Buffer>>,
  ...images: readonly string[]
): Promise<void> {
  for (const [name, content] of [
    ...Object.entries(files),
    ...images.map((name) => [name, imageFile] as const),
  ]) {
    await mkdir(dirname(join(directory, name)), { recursive: true });
    await writeFile(join(directory, name), content);
  }
}

const open = (request: Partial<DataRequest> = {}): Promise<Dataset> =>
  loadDataset({ path: directory, split: 'train', ...request });

/** Of each sample, as words again; undefined without the field. */
function captionsOf({ fields, count, read }: Dataset): string[] | undefined {
  const field = fields.find(({ name }) => name === captionField);
  if (field === undefined) return undefined;
  const length = field.shape[0]!;
  const rows = new Int32Array(count * length);
  read(
    captionField,
    Uint32Array.from({ length: count }, (_, id) => id),
    new Uint8Array(rows.buffer),
  );
  return Array.from({ length: count }, (_, id) =>
    Array.from(rows.subarray(id * length, (id + 1) * length), (token) => field.names![token]!)
      .join(' ')
      .trim(),
  );
}

describe('caption discovery', () => {
  const forms: Readonly<
    Record<string, readonly [files: Readonly<Record<string, string | Buffer>>, ...images: string[]]>
  > = {
    'metadata.csv': [
      { 'metadata.csv': 'file_name,text\nb.png,"A red, red HEART."\na.png,a cat\n' },
      'a.png',
      'b.png',
    ],
    'a table from a spreadsheet': [
      { 'Metadata.csv': '\ufeffText;File Name\r\nA cat!;a.png\r\na red red heart;b.png\r\n' },
      'a.png',
      'b.png',
    ],
    'a table from Windows, of images that were moved and converted': [
      {
        'captions.csv':
          'file_name;text\r\nimages\\A.PNG;a cat\r\nC:\\scans\\b.webp;a red red heart\r\n',
      },
      'a.png',
      'b.png',
    ],
    'metadata.jsonl': [
      {
        'metadata.jsonl':
          '{"file_name":"a.png","text":"a cat"}\n\n{"file_name":"b.png","text":"a red-red heart"}',
      },
      'a.png',
      'b.png',
    ],
    'texts beside the images': [
      { 'a.txt': Buffer.from('\ufeffa cat\n', 'utf16le'), 'b.txt': 'a red\r\nred heart' },
      'a.png',
      'b.png',
    ],
    'a table above folders': [
      { 'metadata.csv': 'file_name,caption\nx/a.png,a cat\ny/b.png,a red red heart\n' },
      'x/a.png',
      'y/b.png',
    ],
    'names of files': [{}, 'a-cat.png', 'aRedRed_heart (2).png'],
  };
  for (const [name, [files, ...images]] of Object.entries(forms))
    test(`finds captions in ${name}`, async () => {
      await write(files, ...images);
      const dataset = await open();
      assert.deepEqual(captionsOf(dataset), ['a cat', 'a red red heart']);
      assert.match(said(dataset), /^Captions: 2, from the .* \(--captions\)\.$/m);
    });

  const others: Readonly<
    Record<string, readonly [files: Readonly<Record<string, string>>, ...images: string[]]>
  > = {
    cameras: [{}, 'IMG_0001.png', 'IMG_0002.png', 'DSC_7.png'],
    numbers: [{}, '1.png', '2.png', 'frame-0003.png'],
    'one word for many': [{}, 'cat.1.png', 'cat.2.png', 'dog.3.png', 'dog.4.png'],
    hashes: [{}, '1f600.png', '3fa9c.png', 'e58ed763.png'],
    'positions of objects': [
      { '1.txt': '0 0.5 0.5 0.2 0.2\n', '2.txt': '1 0.1 0.5 0.2 0.2\n' },
      '1.png',
      '2.png',
    ],
    'names within classes': [{}, 'cats/black-cat.png', 'dogs/white-dog.png'],
  };
  for (const [name, [files, ...images]] of Object.entries(others))
    test(`finds no captions in ${name}`, async () => {
      await write(files, ...images);
      assert.equal(captionsOf(await open()), undefined);
    });
});

describe('captions', () => {
  test('names images without a caption, and corrupt or unrelated tables', async () => {
    await write({ 'metadata.csv': 'file_name,text\na.png,a cat\n' }, 'a.png', 'b.png');
    assert.match((await open()).notes!.join(' '), /1 image has no caption: b\.png\./);
    await write({ 'metadata.csv': 'file_name,text\nx.png,a cat\n' });
    await assert.rejects(
      open(),
      refused(/has no caption for any of the images: its first row names 'x\.png', .* is 'a\.png'/),
    );
    await write({ 'metadata.csv': 'id,words\na.png,a cat\n' });
    assert.match(
      said(await open()),
      /Not used, although this file lists samples: metadata\.csv \(words\)/,
    );
    await rm(join(directory, 'metadata.csv'));
    await write({ 'metadata.jsonl': 'null\n[1]\n' });
    assert.match(said(await open()), /Left out: metadata\.jsonl/);
    await write({ 'metadata.jsonl': '{"file_name":"a.png","text":"a cat"}\n{"file_name":' });
    await assert.rejects(open(), refused(/metadata\.jsonl: line 2 is not JSON/));
  });

  test('the test split uses the training vocabulary and appears in preview grids', async () => {
    await write(
      {
        'train/metadata.csv': 'file_name,text\na.png,a red cat\nb.png,a blue dog\n',
        'test/metadata.csv': 'file_name,text\nc.png,a purple blue cat\n',
      },
      'train/a.png',
      'train/b.png',
      'test/c.png',
    );
    const train = await open();
    const heldOut = await open({ split: 'test' });
    assert.deepEqual(captionsOf(heldOut), ['a blue cat']);
    await write({ 'test/metadata.csv': 'id\n1\n' });
    assert.equal(
      givenData(train, await open({ split: 'test' })).data.caption!.examples!.length,
      2,
      'without captions there, those of the training split',
    );
    const { names, examples } = givenData(train, heldOut).data.caption!;
    assert.deepEqual(
      examples!.map((tokens) => tokens.map((token) => names[token])),
      [['a', 'blue', 'cat']],
    );
  });

  test('one table above the split folders provides captions for both', async () => {
    const table =
      'file_name,text\ntrain/a.png,a red cat\ntest/a.png,a cat\ntest\\b.png,a red dog\n';
    await write(
      { 'metadata.csv': table, 'labels.csv': 'id,breed\na,x\n' },
      'train/a.png',
      'train/b.png',
      'test/a.png',
      'test/b.png',
    );
    const train = await open();
    assert.deepEqual(
      [captionsOf(train), captionsOf(await open({ split: 'test' }))],
      [
        ['a red cat', ''],
        ['a cat', 'a red'],
      ],
    );
    assert.match(said(train), /Not used, although this file lists samples: labels\.csv \(breed\)/);
  });

  test('do not change the data of a recipe that ignores them', async () => {
    await write({}, 'a.png', 'b.png');
    const recipe = { name: 'r', data: { image: { shape: [1, 1, 3], range: [0, 1] as const } } };
    const before = (await open({ recipe })).computeSha256();
    await write({ 'a.txt': 'a cat', 'b.txt': 'a dog' });
    const after = await open({ recipe });
    assert.deepEqual([after.computeSha256(), after.fields.length], [before, 1]);
    const read = (await open()).computeSha256();
    assert.notEqual(read, before);
    await write({ 'b.txt': 'a frog' });
    assert.notEqual((await open()).computeSha256(), read);
  });

  test('are tokenized by character in scripts without spaces', async () => {
    await write({ 'a.txt': '红色的心', 'b.txt': "the dragon's 心" }, 'a.png', 'b.png');
    assert.deepEqual(captionsOf(await open()), ['红 色 的 心', "the dragon's 心"]);
  });

  test('a folder without captions is scanned once, whatever the recipe', async () => {
    await write({ 'with/1.txt': 'a cat' }, 'with/1.png', 'without/1.png');
    const listings = createListings();
    for (const folder of ['without', 'with']) {
      const request = { path: join(directory, folder), split: 'train' } as const;
      const beforeRecipe = await inferFilesAt(request, listings);
      const forRecipe = await inferFilesAt(
        {
          ...request,
          recipe: { name: 'images', data: { image: { shape: [1, 1, 3], range: [0, 1] } } },
        },
        listings,
      );
      assert.equal(forRecipe === beforeRecipe, folder === 'without');
    }
  });
});
