/** What data is for, told from what lies at its path, as `loadDataset` reads it. */
import assert from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { PNG } from 'pngjs';
import { loadDataset } from '../plan-data.ts';
import { idx, npy, refused, writeFiles } from '../testing.ts';
import { describeData } from './infer-kind.ts';

const directory = await mkdtemp(join(tmpdir(), 'lockstep-described-'));
after(() => rm(directory, { recursive: true }));

const png = PNG.sync.write(new PNG({ width: 4, height: 4 }));
const measured = Float32Array.from({ length: 12 }, (_, index) => index / 7);

const cases: Readonly<
  Record<string, [Readonly<Record<string, Uint8Array | string>>, string, string]>
> = {
  'images in folders': [
    { 'data/cats/a.png': png, 'data/cats/b.png': png, 'data/dogs/a.png': png },
    'pictures',
    '3 images in 2 folders',
  ],
  'images side by side, and a text about them': [
    { 'data/a.png': png, 'data/README.md': 'Cats' },
    'pictures',
    '1 image',
  ],
  'splits of images': [
    { 'data/train/a.png': png, 'data/test/a.png': png, 'data/test/b.png': png },
    'pictures',
    '1 image',
  ],
  'IDX files': [
    { 'data/train-images-idx3-ubyte': idx([2, 3, 3], new Uint8Array(18)) },
    'pictures',
    '2 images of 3 x 3',
  ],
  texts: [{ 'data/a.txt': 'One', 'data/more/b.txt': 'Two' }, 'text', '2 text files'],
  'splits of text': [{ 'data/train.txt': 'One', 'data/test.txt': 'Two' }, 'text', '1 text file'],
  tokens: [
    { 'data/tokens.npy': npy('<i4', [3, 4], new Int32Array(12)) },
    'text',
    '3 rows of 4 tokens',
  ],
  measurements: [
    {
      'data/length.npy': npy('<f4', [3, 4], measured),
      'data/kind.npy': npy('|u1', [3], new Uint8Array(3)),
    },
    'numbers',
    '3 samples of kind, length',
  ],
};

describe('data kind inference', () => {
  for (const [name, [files, kind, why]] of Object.entries(cases)) {
    test(`detects ${name} as ${kind}`, async () => {
      const path = join(directory, name);
      await writeFiles(path, files);
      assert.deepEqual(await describeData(join(path, 'data')), { kind, why });
      const dataset = await loadDataset({ path: join(path, 'data'), split: 'train' });
      assert.equal(dataset.fields[0]!.name === 'tokens', kind === 'text');
      dataset.close();
    });
  }

  test("rejects a missing path with the loader's error", async () => {
    await assert.rejects(
      describeData(join(directory, 'nowhere')),
      refused(/there is no such file/),
    );
  });
});
