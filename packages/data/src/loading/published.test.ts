/**
 * Data sets as they are published, beside MNIST and CIFAR-10: small files of the same names and
 * formats.
 */
import assert from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { checkMutations } from '../../../../test/support/mutations.ts';
import type { Dataset, Split } from '../common/dataset.ts';
import type { StoredData } from './stored-data.ts';
import { loadDataset } from '../plan-data.ts';
import { idx, refused, valuesOf, writeFiles } from '../testing.ts';
import { storedBy } from './testing.ts';

let directory: string;

const open = (path = '.', split: Split = 'train'): Promise<Dataset> =>
  loadDataset({ path: join(directory, path), split });
const images = idx([2, 2, 2], Uint8Array.of(1, 2, 3, 4, 5, 6, 7, 8));

const pixelNames = Array.from({ length: 81 }, (_, index) => `pixel${index}`);
const pixelsIn = (row: number) => pixelNames.map((_, index) => (row + index) % 256);
const tables: Record<string, [string[], (row: number) => unknown[], number[]?]> = {
  "pandas' index": [
    ['', 'label', ...pixelNames],
    (row) => [row + 300, row, ...pixelsIn(row)],
    [0, 1],
  ],
  'an index that was read and saved again': [
    ['', 'Unnamed: 0', ...pixelNames, 'class'],
    (row) => [row, row, ...pixelsIn(row), 5],
    [5, 5],
  ],
  'an id and no label': [['id', ...pixelNames], (row) => [row, ...pixelsIn(row)]],
  'a file name at the end': [
    ['label', ...pixelNames, 'file 2'],
    (row) => [row, ...pixelsIn(row), `${row}.png`],
    [0, 1],
  ],
};

const kaggle = 'label,pixel0,pixel1,pixel2,pixel3\n7,0,128,255,1\n2,9,8,7,6\n';

describe('published data sets', () => {
  beforeEach(async () => {
    directory = await mkdtemp(join(tmpdir(), 'lockstep-published-'));
  });
  afterEach(() => rm(directory, { recursive: true, force: true }));

  test('EMNIST: selects one of several sets in a directory by file', async () => {
    const files = (set: string, first: number): Record<string, Uint8Array> => ({
      [`emnist-${set}-train-images-idx3-ubyte.gz`]: gzipSync(images),
      [`emnist-${set}-train-labels-idx1-ubyte.gz`]: gzipSync(idx([2], Uint8Array.of(first, 26))),
      [`emnist-${set}-test-images-idx3-ubyte.gz`]: gzipSync(images),
    });
    await writeFiles(directory, files('letters', 1));
    const dataset = await open();
    assert.deepEqual([valuesOf(dataset, 'label'), valuesOf(dataset, 'image').length], [[1, 26], 8]);
    const upright = [1, 3, 2, 4, 5, 7, 6, 8];
    for (const each of [dataset, await open('.', 'test')])
      assert.deepEqual(valuesOf(each, 'image'), upright);
    const resume = (stored: StoredData) => loadDataset({ path: directory, split: 'train', stored });
    assert.deepEqual(
      valuesOf(await resume(await storedBy({ path: directory, split: 'train' })), 'image'),
      upright,
    );
    assert.equal((await open('.', 'test')).count, 2);
    await writeFiles(directory, files('digits', 7));
    await assert.rejects(
      open(),
      refused(
        /holds several data sets: emnist-digits, emnist-letters\. .*--data .+emnist-digits-test-images/,
      ),
    );
    assert.deepEqual(
      valuesOf(await open('emnist-digits-test-images-idx3-ubyte.gz'), 'label'),
      [7, 26],
    );
  });
  for (const [name, [names, cellsOf, labels]] of Object.entries(tables))
    test(`reads a table of pixels with ${name}`, async () => {
      const text = [names, cellsOf(0), cellsOf(1)].map((cells) => `${cells.join()}\n`).join('');
      await writeFiles(directory, {
        'train.csv': Buffer.from(text),
        'test.csv': Buffer.from(text),
      });
      const dataset = await open();
      assert.match(dataset.decisions!.map(({ summary }) => summary).join(), /neither pixels nor/);
      const stored = await storedBy({ path: directory, split: 'train' });
      const resumed = await loadDataset({ path: directory, split: 'train', stored });
      for (const each of [dataset, resumed, await open('.', 'test')]) {
        assert.deepEqual(valuesOf(each, 'image'), [...pixelsIn(0), ...pixelsIn(1)]);
        assert.deepEqual(each.fields.length > 1 ? valuesOf(each, 'label') : undefined, labels);
      }
    });

  test('QMNIST: takes the first of several label columns', async () => {
    const labels = Buffer.alloc(2 * 8 * 4, 1);
    labels.writeInt32BE(5, 0);
    labels.writeInt32BE(9, 32);
    await writeFiles(directory, {
      'qmnist-train-images-idx3-ubyte': images,
      'qmnist-train-labels-idx2-int': idx([2, 8], labels, 0x0c),
    });
    assert.deepEqual(valuesOf(await open(), 'label'), [5, 9]);
  });

  test('reads IDX files unpacked into folders of the same name', async () => {
    await writeFiles(directory, { 'train-images-idx3-ubyte/train-images-idx3-ubyte': images });
    assert.deepEqual(valuesOf(await open(), 'image'), [1, 2, 3, 4, 5, 6, 7, 8]);
  });

  test('CIFAR-100: uses the fine labels', async () => {
    const record = (superclass: number, label: number): Buffer =>
      Buffer.from([
        superclass,
        label,
        ...[10, 20, 30].flatMap((level) => Array<number>(1024).fill(level)),
      ]);
    const names = {
      'fine_label_names.txt': 'apple\nbear\n\n',
      'coarse_label_names.txt': 'fruit\r\nbeasts\r\n',
    };
    await writeFiles(directory, {
      'train.bin': Buffer.concat([record(11, 49), record(3, 88)]),
      'test.bin': record(1, 2),
      ...names,
    });
    const dataset = await open();
    assert.deepEqual(
      dataset.fields.map((field) => field.names),
      [undefined, ['fruit', 'beasts'], ['apple', 'bear']],
    );
    assert.deepEqual(
      [valuesOf(dataset, 'superclass'), valuesOf(dataset, 'label')],
      [
        [11, 3],
        [49, 88],
      ],
    );
    assert.deepEqual(valuesOf(dataset, 'image').slice(0, 6), [10, 20, 30, 10, 20, 30]);
    assert.deepEqual(valuesOf(await open('.', 'test'), 'label'), [2]);
  });

  test('CIFAR-10: class names are UTF-8, or what their byte-order mark says', async () => {
    const namesIn = async (names: Uint8Array): Promise<unknown> => {
      await writeFiles(directory, {
        'data_batch_1.bin': Buffer.alloc(3073),
        'batches.meta.txt': names,
      });
      return (await open()).fields[1]!.names;
    };
    for (const encoding of ['utf8', 'utf16le'] as const)
      assert.deepEqual(await namesIn(Buffer.from('\uFEFFKäfer\n', encoding)), ['Käfer']);
    await assert.rejects(
      namesIn(Buffer.from('Käfer\n', 'latin1')),
      refused(/batches\.meta\.txt is not text in UTF-8/),
    );
  });

  test('CIFAR-10: mutated records and names are refused, or give one result', async () => {
    const files = {
      'data_batch_1.bin': Buffer.alloc(2 * 3073, 1),
      'batches.meta.txt': Buffer.from('plane\ncar\n'),
    };
    for (const [name, valid] of Object.entries(files)) {
      const read = async (bytes: Buffer): Promise<unknown> => {
        await writeFiles(directory, { ...files, [name]: bytes });
        const dataset = await loadDataset({ path: directory, split: 'train', findsClasses: true });
        return [dataset.fields, valuesOf(dataset, 'label')];
      };
      await checkMutations([valid], read, { runs: 60 });
    }
  });

  test('CIFAR-10: rejects the Python version and points to the binary one', async () => {
    await writeFiles(directory, { data_batch_1: 'x', 'batches.meta': 'x' });
    await assert.rejects(
      open(),
      refused(/this is CIFAR-10's version for Python\. Fetch the binary version/),
    );
  });

  test('Kaggle MNIST: reads a table whose test split has no labels', async () => {
    await writeFiles(directory, {
      'train.csv': kaggle,
      'test.csv': 'pixel0,pixel1,pixel2,pixel3\n4,3,2,1\n',
      'sample_submission.csv': 'a,b\n1,2\n',
    });
    for (const path of ['.', 'train.csv']) {
      const dataset = await open(path);
      assert.deepEqual(
        [valuesOf(dataset, 'label'), valuesOf(dataset, 'image')],
        [
          [7, 2],
          [0, 128, 255, 1, 9, 8, 7, 6],
        ],
      );
      assert.deepEqual(dataset.fields[0]!.shape, [2, 2]);
      const heldOut = await open(path, 'test');
      assert.deepEqual([heldOut.fields.length, valuesOf(heldOut, 'image')], [1, [4, 3, 2, 1]]);
    }
  });

  test('a table reads the same in any CSV dialect', async () => {
    const forms: Record<string, string | Buffer> = {
      'a byte-order mark and Windows lines': `\uFEFF${kaggle.replaceAll('\n', '\r\n')}`,
      semicolons: kaggle.replaceAll(',', ';'),
      'tabs, in UTF-16': Buffer.from(`\uFEFF${kaggle.replaceAll(',', '\t')}`, 'utf16le'),
      quotes: kaggle.replaceAll(/[^,\n]+/g, '"$&"'),
      'a title and empty rows': `Digits,,,,\n,,,,\n${kaggle}\n,,,,\n`,
      'fractions of zero': kaggle.replaceAll(/\b(\d+)\b(?=[,\n])/g, '$1.0'),
      'commas at the ends of rows': kaggle.replaceAll('\n', ',\n'),
      'lines of old Macs': kaggle.replaceAll('\n', '\r'),
      'no names': kaggle.slice(kaggle.indexOf('\n') + 1),
      'the label last': 'pixel0,pixel1,pixel2,pixel3,class\n0,128,255,1,7\n9,8,7,6,2\n',
      compressed: gzipSync(kaggle),
    };
    for (const [form, content] of Object.entries(forms)) {
      const name = form === 'compressed' ? 'digits.csv.gz' : 'digits.csv';
      await writeFiles(directory, { [name]: content });
      const dataset = await open(name);
      assert.deepEqual(
        [valuesOf(dataset, 'label'), valuesOf(dataset, 'image')],
        [
          [7, 2],
          [0, 128, 255, 1, 9, 8, 7, 6],
        ],
        form,
      );
    }
  });

  for (const [what, content, says] of [
    [
      'a number that is no pixel',
      kaggle.replace('255', '256'),
      /line 2, column 4 holds .*, which is not a whole number from 0 to 255/,
    ],
    [
      'a first row that is damaged',
      kaggle.replace('7,', 'n/a,'),
      /line 2, column 1 holds .*, which is not a whole number/,
    ],
    ['a row that is cut', kaggle.slice(0, -3), /line 3 has 4 columns, but the first row has 5/],
    ['no numbers', 'a,b\n', /it has no rows below its header/],
  ] as const) {
    test(`a table with ${what} is refused`, async () => {
      await writeFiles(directory, { 'digits.csv': content });
      await assert.rejects(open('digits.csv'), refused(says));
    });
  }
});
