/** Which files of a folder are images, which of its folders are classes, and which are splits. */
import assert from 'node:assert/strict';
import { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, test } from 'node:test';
import { PNG } from 'pngjs';
import type { DataRequest } from '../common/data-request.ts';
import type { Dataset } from '../common/dataset.ts';
import { loadDataset } from '../plan-data.ts';
import { refused, said } from '../testing.ts';

let directory: string;
beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'lockstep-folders-'));
});
afterEach(() => rm(directory, { recursive: true, force: true }));

const imageFile = (level = 0): Buffer => {
  const image = new PNG({ width: 1, height: 1 });
  image.data.set([level, 7, 9, 255]);
  return PNG.sync.write(image);
};

async function write(...names: readonly string[]): Promise<void> {
  for (const name of names) {
    await mkdir(dirname(join(directory, name)), { recursive: true });
    await writeFile(join(directory, name), /\.(png|jpe?g|jfif)$/i.test(name) ? imageFile() : 'x');
  }
}

const open = (request: Partial<DataRequest> = {}): Promise<Dataset> =>
  loadDataset({ path: directory, split: 'train', ...request });
const labelsOf = (dataset: Dataset): number[] => {
  const out = new Uint8Array(4 * dataset.count);
  dataset.read(
    'label',
    Uint32Array.from({ length: dataset.count }, (_, id) => id),
    out,
  );
  return [...new Int32Array(out.buffer)];
};

describe('image folder files', () => {
  test('skips non-image files and logs their count', async () => {
    await write(
      'cats/a.PNG',
      'cats/Thumbs.db',
      'cats/.hidden',
      'dogs/b.jfif',
      'dogs/desktop.ini',
      '__MACOSX/cats/._a.png',
      'README.md',
    );
    const dataset = await open();
    assert.equal(dataset.count, 2);
    assert.match(dataset.source, /\(2 classes: cats, dogs\)$/);
    assert.match(said(dataset), /Left out: README\.md .*, cats\/Thumbs\.db .*, dogs\/desktop\.ini/);
  });

  test(
    'follows symbolic links to folders and files',
    { skip: process.platform === 'win32' && 'needs symbolic links' },
    async () => {
      await write('elsewhere/cats/a.png', 'set/dogs/b.png');
      await symlink(join(directory, 'elsewhere/cats'), join(directory, 'set/cats'));
      await symlink(join(directory, 'elsewhere/cats/a.png'), join(directory, 'set/dogs/c.png'));
      const dataset = await open({ path: join(directory, 'set') });
      assert.deepEqual([dataset.count, labelsOf(dataset)], [3, [0, 1, 1]]);
    },
  );

  test('rejects images whose class is ambiguous', async () => {
    await write('cats/a.png', 'loose.png');
    await assert.rejects(
      open(),
      refused(/loose\.png is in no class folder, but beside the class folders \(cats\)/),
    );
    await rm(join(directory, 'loose.png'));
    await write('cats/young/b.png', 'dogs/c.png');
    await assert.rejects(
      open(),
      refused(/nested folders, such as cats\/young\/, .*--labels folders/),
    );
    assert.deepEqual(labelsOf(await open({ labels: 'folders' })), [0, 0, 1]);
    assert.deepEqual(labelsOf(await open({ labels: 'subfolders' })), [0, 1, 2]);
    await rm(join(directory, 'dogs'), { recursive: true });
    await rm(join(directory, 'cats/young'), { recursive: true });
    await mkdir(join(directory, 'dogs'));
    await assert.rejects(
      open(),
      refused(/dogs is empty: a class without samples\. Remove the folder/),
    );
  });

  test('a folder without images is not a class', async () => {
    await write('cats/a.png', 'dogs/b.png', 'videos/c.mov');
    const dataset = await open();
    assert.match(dataset.source, /\(2 classes: cats, dogs\)$/);
    assert.match(said(dataset), /Left out: videos\/c\.mov/);
  });

  test(
    'reads nested folders together when told that they are not classes',
    { skip: process.platform === 'win32' && 'needs symbolic links' },
    async () => {
      await write(
        'loose.png',
        '2023/05/a.png',
        '2023/06/b.png',
        '2024/train/c.png',
        'videos/d.mov',
      );
      await symlink(directory, join(directory, '2024/all'));
      const { count, fields } = await open({ folders: 'none' });
      assert.deepEqual([count, fields.map(({ name }) => name)], [4, ['image']]);
      await rm(join(directory, 'loose.png'));
      await assert.rejects(
        open(),
        refused(/nested folders, .*--labels none reads the samples without classes/),
      );
    },
  );

  test('finds a data set in a subfolder', async () => {
    await write('notes.txt', 'download/pets/cats/a.png', 'download/pets/dogs/b.png');
    assert.deepEqual(labelsOf(await open()), [0, 1]);
  });
});

describe('image folder splits', () => {
  test('a class has the same index in all splits, regardless of case', async () => {
    await write(
      'train/birds/a.png',
      'train/cats/a.png',
      'train/dogs/a.png',
      'test/Cats/a.png',
      'test/ants/a.png',
      'test/dogs/a.png',
    );
    assert.deepEqual(labelsOf(await open()), [0, 1, 2]);
    const held = await open({ split: 'test' });
    assert.deepEqual(labelsOf(held), [1, 3, 2]);
    assert.deepEqual(held.notes, [
      `${join(directory, 'test')} has no samples of these classes: birds.`,
      `${join(directory, 'test')} has classes that the training split lacks, numbered after its own: ants.`,
    ]);
  });

  for (const [train, heldOut] of [
    ['train', 'test'],
    ['Train', 'Test'],
    ['training', 'testing'],
    ['training_set', 'test_set'],
    ['TRAIN', 'val'],
    ['train', 'valid'],
    ['train', 'Validation'],
  ] as const) {
    test(`${train}/ and ${heldOut}/ are splits`, async () => {
      await write(`${train}/a.png`, `${train}/b.png`, `${heldOut}/c.png`);
      assert.deepEqual([(await open()).count, (await open({ split: 'test' })).count], [2, 1]);
    });
  }

  test('train/ beside other image folders is a class, unless declared a split', async () => {
    await write('bus/a.png', 'car/a.png', 'train/a.png');
    const dataset = await open();
    assert.deepEqual(labelsOf(dataset), [0, 1, 2]);
    assert.match(
      said(dataset),
      /train is read as a class, since other folders beside it hold samples too \(bus\)\..*--folders splits/,
    );
    const split = await open({ folders: 'splits' });
    assert.deepEqual([split.count, split.fields.length], [1, 1]);
    await assert.rejects(open({ split: 'test' }), refused(/has no test split\. .*--hold-out 0\.1/));
  });

  test('skips and logs folders beside two splits, unless --folders classes is given', async () => {
    await write('train/a.png', 'test/a.png', 'val/a.png', 'samples/a.png');
    const dataset = await open();
    assert.equal(dataset.count, 1);
    assert.match(said(dataset), /left out: samples\/a\.png .*, val\/a\.png/i);
    assert.deepEqual(labelsOf(await open({ folders: 'classes' })), [0, 1, 2, 3]);
  });

  test(
    'two folders for one split are refused',
    { skip: process.platform !== 'linux' && 'needs names that differ only in case' },
    async () => {
      await write('train/a.png', 'Train/a.png', 'test/a.png');
      await assert.rejects(
        open(),
        refused(
          /has two folders for one split, Train and train\. Rename one of them, .*.*--folders classes/,
        ),
      );
    },
  );

  test('an image outside the class folders is rejected or skipped with a warning', async () => {
    await write('train/cats/a.png', 'train/loose.png', 'test/cats/b.png');
    await assert.rejects(
      open(),
      refused(
        /train\/loose\.png is in no class folder, but beside the class folders .*--labels folders/,
      ),
    );
    assert.match(
      said(await open({ labels: 'folders' })),
      /1 sample is left out for lack of a label: train\/loose\.png/,
    );
  });

  test('a grey test split is read in colour where the training split has colours', async () => {
    await write('train/a.png', 'test/b.png');
    const grey = new PNG({ width: 1, height: 1 });
    grey.data.set([5, 5, 5, 255]);
    await writeFile(join(directory, 'test/b.png'), PNG.sync.write(grey, { colorType: 0 }));
    assert.deepEqual((await open({ split: 'test' })).fields[0]!.shape, [1, 1, 3]);
  });
});
