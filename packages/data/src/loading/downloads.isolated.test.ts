/**
 * Tables, texts and arrays with the files and columns of well-known downloads, and made-up content.
 */
import assert from 'node:assert/strict';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { loadDataset, type PlanRequest } from '../plan-data.ts';
import { npy, readText, refused, said, valuesOf, warnings, writeFiles } from '../testing.ts';
import { storedBy } from './testing.ts';

let directory: string;
beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'lockstep-downloads-'));
});
afterEach(() => rm(directory, { recursive: true, force: true }));

async function open(files: Parameters<typeof writeFiles>[1], request: Partial<PlanRequest> = {}) {
  await writeFiles(directory, files);
  return loadDataset({ path: directory, split: 'train', table: { hasTarget: true }, ...request });
}
const rows = (cellsOf: (row: number) => unknown[], count = 30): string =>
  Array.from({ length: count }, (_, row) => `${cellsOf(row).join()}\n`).join('');
const lines = (...records: object[]): string =>
  records.map((record) => `${JSON.stringify(record)}\n`).join('');

describe('public data set downloads', () => {
  test('UCI Adult: tells a first data row from a repeated header', async () => {
    const adult = rows((row) => [
      20 + (row % 9),
      ['Private', 'State'][row % 2],
      ['Male', 'Female'][row % 3] ?? '?',
      row < 9 ? '>50K' : '<=50K',
    ]);
    const dataset = await open({ 'adult.data': adult });
    assert.deepEqual([dataset.count, dataset.fields.at(-1)!.name], [30, 'column4']);
    const joined = await open({ 'adult.data': `age,work,sex,income\n${adult}`.repeat(2) });
    assert.equal(joined.fields.at(-1)!.name, 'income');
  });

  test('UCI breast cancer: treats an unnamed column of large unique numbers as IDs', async () => {
    const dataset = await open({
      'wdbc.data': rows((row) => [842_302 + row * 77_171, row / 7, 2 + 2 * (row % 2)]),
    });
    assert.match(said(dataset), /Left out: 'column1' looks like an identifier/);
  });

  test('small integer columns are not read as pixels if a target is given', async () => {
    const dataset = await open({
      'blood.data': rows((row) => [row % 7, row % 5, row % 11, row % 13, row % 2]),
    });
    assert.match(said(dataset), /The target is the column 'column5'/);
  });

  test("UCI's optical digits have their label last, in both splits", async () => {
    const digits = (first: number): string =>
      rows((row) => [first, ...Array<number>(63).fill(16), row], 3);
    const training = await open({
      'train.csv': digits(0),
      'test.csv': digits(0).replace(/^0/, '1'),
    });
    for (const dataset of [training, await open({}, { split: 'test' })])
      assert.deepEqual(valuesOf(dataset, 'label'), [0, 1, 2]);
  });

  test('Kaggle: takes the target from the sample submission, and drops training-only columns', async () => {
    const train = `Store,Open,Sales,Customers,Holiday\n${rows((row) => [row % 4, row % 2, row * 70.5, row * 7, row % 3])}`;
    const files = { 'train.csv': train, 'test.csv': 'Id,Store,Open,Holiday\n1,1,1,0\n' };
    assert.match(
      said(await open(files)),
      /'Customers', which comes last of those that the test split lacks/,
    );
    const dataset = await open({
      'train.csv': `${train}\n`,
      'sample_submission.csv': 'Id,Sales\n1,0\n',
    });
    assert.match(
      said(dataset),
      /'Sales', which the sample submission asks for[^]*Left out: 'Customers' is not in the test split/,
    );
  });

  test('warns if an ignored column makes up most of the table', async () => {
    const table = `emotion,pixels,Usage\n${rows((row) => [row % 7, `${row} `.repeat(60), row < 20 ? 'Training' : 'Test'])}`;
    assert.match(
      warnings(await open({ 'fer.csv': table })).join(),
      /Most of the table is left out: 'pixels'/,
    );
  });

  for (const [name, [train, heldOut]] of Object.entries({
    'GSM8K, in the folders of its configurations': ['main/train.jsonl', 'socratic/test.jsonl'],
    'C4, compressed': [
      'en/c4-train.00000-of-01024.json.gz',
      'en/c4-validation.00000-of-00008.json.gz',
    ],
    'lines of JSON that are called .json': ['train.json', 'dev.json'],
  } as const))
    test(`finds the training and test texts of ${name}`, async () => {
      const content = (file: string, text: string) =>
        (file.endsWith('.gz') ? gzipSync : String)(lines({ text }, { text }));
      await writeFiles(directory, {
        'README.md': 'A card',
        [train]: content(train, 'one'),
        [heldOut]: content(heldOut, 'two'),
      });
      assert.equal(await readText(directory), 'one\0onetwo\0two\0');
    });

  test('ignores a README, a gzipped duplicate and split words in book titles', async () => {
    const books = {
      'A Train Ride.txt': 'a\n',
      'Emma.txt': 'b\n',
      'Ivanhoe.txt': 'c\n',
      'The Test Pilot.txt': 'd\n',
    };
    await writeFiles(directory, {
      ...books,
      'README.md': 'A card',
      'Emma.txt.gz': gzipSync('b\n'),
    });
    assert.equal(await readText(directory), 'a\n\0b\n\0c\n\0d\n\0');
  });

  test('a truncated gzip file of texts is refused', async () => {
    const bytes = gzipSync(lines({ text: 'one' }, { text: 'two' }));
    await assert.rejects(
      open({ 'a.jsonl.gz': bytes.subarray(0, -6) }),
      refused(/a\.jsonl\.gz cannot be unpacked: unexpected end/),
    );
  });

  test('logs the text fields that are not trained on', async () => {
    const orca = await open({
      'a.jsonl': lines({
        system_prompt: 'Be brief.',
        question: 'Why?',
        response: 'Because.',
        source: null,
      }),
    });
    assert.match(said(orca), /Fields that are not learned: system_prompt \(/);
    const pairs = await open({
      'a.jsonl': lines({
        chosen: 'Human: Why? Assistant: Because.',
        rejected: 'Human: Why? Assistant: No.',
      }),
    });
    assert.match(
      said(pairs),
      /begins: "Human: Why\? Assistant: Because\."\nFields that are not learned: rejected/,
    );
  });

  test('Quick, Draw!: warns about array files that are not read', async () => {
    const drawings = (count: number) => npy('|u1', [count, 4], new Uint8Array(4 * count));
    const dataset = await open({ 'apple.npy': drawings(3), 'cat.npy': drawings(2) });
    assert.match(
      warnings(dataset).join(),
      /Only the 3 samples of apple are read, and not those of cat/,
    );
  });

  test('rejects unsupported images instead of training on their metadata table', async () => {
    const files = { '0/1.dcm': 'x'.repeat(60), '0/GT.csv': 'Filename;Width\n1.dcm;4\n' };
    await assert.rejects(open(files), refused(/not read: 0\/1\.dcm .*mogrify -format png/));
  });

  test('GTSRB: reads PPM images with labels from their table', async () => {
    const image = (level: string): string => `P6 4 4 255 ${level.repeat(48)}`;
    const dataset = await open({
      '1.ppm': image('a'),
      '2.ppm': image('b'),
      'GT.csv': 'Filename;ClassId\n1.ppm;7\n2.ppm;3\n',
    });
    assert.deepEqual(dataset.fields[0]!.shape, [4, 4, 3]);
    assert.match(said(dataset), /Classes: 2, from the column 'ClassId'/);
  });

  test('a resumed run ignores PGM files that it did not start with', async () => {
    const colourPng = await readFile(
      new URL('../../../../test/fixtures/data/formats/ref.png', import.meta.url),
    );
    const asResumed = async () => ({ stored: await storedBy({ path: directory, split: 'train' }) });
    await open({ 'a.png': colourPng, 'b.png': colourPng });
    const before = await asResumed();
    const faces = {
      'c.pgm': `P5 40 24 255 ${'a'.repeat(960)}`,
      'd.pgm': `P2 40 24 255 ${'1 '.repeat(960)}`,
    };
    assert.equal((await open(faces, before)).count, 2);
    const anew = await open(faces);
    assert.deepEqual([anew.count, (await open(faces, await asResumed())).count], [4, 4]);
  });

  test('ESC-50: labels arrays from a table that lists the source sounds', async () => {
    const arrays = Array.from({ length: 65 }, (_, id) => [
      `mels/1-${id}.npy`,
      npy('<f4', [2], new Float32Array(2)),
    ]);
    const table = `filename,category\n${rows((id) => [`1-${id}.wav`, id % 2 ? 'dog' : 'rain'], 65)}`;
    assert.match(
      said(await open({ ...Object.fromEntries(arrays), 'esc50.csv': table })),
      /Classes: 2, from the column 'category'/,
    );
  });
});
