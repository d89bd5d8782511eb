/**
 * What every dataset must do, over every format: the same samples in all of them, read by any ids,
 * hashed, and refused where they are bad.
 */
import assert from 'node:assert/strict';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { LockstepError, type Recipe } from '@lockstep/shared';
import { checkFields, type Dataset, fieldBytes, loadDataset, type Split } from '@lockstep/data';
import fc from 'fast-check';
import { zipSync } from 'fflate';
import { PNG } from 'pngjs';
import { idx, npy as npyOf, warnings, writeFiles } from '../../packages/data/src/testing.ts';
import { temporaryDirectory } from '../support/harness.ts';

const count = 6;
const side = 32;
const channels = 3;
const imageBytes = side * side * channels;
const images = Uint8Array.from(
  { length: count * imageBytes },
  (_, index) => (index * 7 + (index >> 8)) & 255,
);
const labels = Uint8Array.of(0, 0, 1, 1, 1, 2);

type Files = Readonly<Record<string, Uint8Array | string>>;

/** A recipe that reads a dataset, and the numbers that each sample must have. */
interface Samples {
  readonly recipe: Recipe;
  readonly fields: Readonly<
    Record<string, { readonly shape: readonly number[]; of(id: number): ArrayLike<number> }>
  >;
}

interface Implementation {
  readonly name: string;
  /** What the dataset must hold. Default: the same images as all others. */
  readonly samples?: Samples;
  /** Where the dataset is below the test's directory: what `--data` is given. */
  readonly path: string;
  /** Files of the dataset, of both splits or only of the training split. */
  readonly files: Files;
  readonly hasTest: boolean;
  /**
   * A changed file, which must change the hash: its last byte is one of the last training sample's,
   * or it may be damaged in another way.
   */
  readonly altered: readonly [name: string, bytes: Uint8Array | string];
  /** A damaged file of the training split, and the error message that must refuse it. */
  readonly damaged: readonly [name: string, bytes: Uint8Array | string, says: RegExp];
  /** Whether each sample has its own file. A damaged one is then left out, with that message. */
  readonly hasFileForEach?: true;
}

const changedImages = Uint8Array.from(images);
changedImages[images.length - 1]! ^= 1;

const npy = (shape: readonly number[], bytes: Uint8Array): Buffer => npyOf('|u1', shape, bytes);

function cifar(pixels: Uint8Array, from: number, to: number): Buffer {
  const records = Array.from({ length: to - from }, (_, index) => {
    const id = from + index;
    const record = Buffer.alloc(1 + imageBytes, labels[id]);
    for (let pixel = 0; pixel < side * side; pixel += 1) {
      for (let channel = 0; channel < channels; channel += 1)
        record[1 + channel * side * side + pixel] =
          pixels[id * imageBytes + pixel * channels + channel]!;
    }
    return record;
  });
  return Buffer.concat(records);
}

function png(pixels: Uint8Array, id: number): Buffer {
  const image = new PNG({ width: side, height: side });
  for (let pixel = 0; pixel < side * side; pixel += 1)
    image.data.set(
      [
        ...pixels.subarray(
          id * imageBytes + pixel * channels,
          id * imageBytes + (pixel + 1) * channels,
        ),
        255,
      ],
      pixel * 4,
    );
  return PNG.sync.write(image);
}

const imageName = (id: number): string => `class-${labels[id]}/${id}.png`;
const imageFiles = (folder: string): Files =>
  Object.fromEntries(
    Array.from({ length: count }, (_, id) => [`${folder}/${imageName(id)}`, png(images, id)]),
  );

const shape = [count, side, side, channels];
const archive = (pixels: Uint8Array, level: 0 | 6): Uint8Array =>
  zipSync(
    {
      'image_train.npy': npy(shape, pixels),
      'label_train.npy': npy([count], labels),
      'image_test.npy': npy(shape, images),
      'label_test.npy': npy([count], labels),
    },
    { level },
  );
const module = (pixels: Uint8Array): string => `
  const images = Buffer.from('${Buffer.from(pixels).toString('base64')}', 'base64');
  const labels = Uint8Array.of(${labels.join()});
  const read = (ids) => {
    const image = new Uint8Array(ids.length * ${imageBytes});
    ids.forEach((id, row) => image.set(images.subarray(id * ${imageBytes}, (id + 1) * ${imageBytes}), row * ${imageBytes}));
    return { image, label: Uint8Array.from(ids, (id) => labels[id]) };
  };
  export default {
    fields: { image: { shape: [${shape.slice(1).join()}], dtype: 'uint8' }, label: { shape: [], dtype: 'uint8' } },
    splits: { train: { length: ${count}, read }, test: { length: ${count}, read } },
  };`;

const imageSamples: Samples = {
  recipe: {
    name: 'r',
    data: { image: { shape: shape.slice(1), range: [0, 1] }, label: { shape: [], dtype: 'int32' } },
    phases: [],
  } as unknown as Recipe,
  fields: {
    image: {
      shape: shape.slice(1),
      of: (id) => images.subarray(id * imageBytes, (id + 1) * imageBytes),
    },
    label: { shape: [], of: (id) => [labels[id]!] },
  },
};

const length = 9;
/** A text that is read in windows, each of which begins with the last token of the one before. */
const text = Array.from({ length: count * (length - 1) }, (_, index) =>
  String.fromCharCode(33 + index),
).join('');
const textSamples: Samples = {
  recipe: {
    name: 'r',
    data: { tokens: { shape: [length], dtype: 'int32', classes: 256 } },
    phases: [],
  } as unknown as Recipe,
  fields: {
    tokens: {
      shape: [length],
      of: (id) => Buffer.from(`${text}\n`).subarray(id * (length - 1), id * (length - 1) + length),
    },
  },
};

/** Lines of a CSV table, with a number and a word for each sample. */
const table = Array.from(
  { length: count },
  (_, id) => `${id * 3},${labels[id] === 1 ? 'round' : 'flat'}\n`,
).join('');
const tableSamples: Samples = {
  recipe: {
    name: 'r',
    data: {
      size: { shape: [], dtype: 'float32' },
      form: { shape: [], dtype: 'int32', classes: 2 },
    },
    phases: [],
  } as unknown as Recipe,
  fields: {
    size: { shape: [], of: (id) => [id * 3] },
    form: { shape: [], of: (id) => [labels[id] === 1 ? 1 : 0] },
  },
};

const implementations: readonly Implementation[] = [
  {
    name: 'IDX files',
    path: '.',
    files: {
      'train-images-idx4-ubyte': idx(shape, images),
      'train-labels-idx1-ubyte': idx([count], labels),
      't10k-images-idx4-ubyte': idx(shape, images),
      't10k-labels-idx1-ubyte': idx([count], labels),
    },
    hasTest: true,
    altered: ['train-images-idx4-ubyte', idx(shape, changedImages)],
    damaged: [
      'train-labels-idx1-ubyte',
      idx([count - 1], labels.subarray(1)),
      /counts 6 images .*train-labels.* counts 5 labels/,
    ],
  },
  {
    name: 'a directory of .npy files',
    path: '.',
    files: Object.fromEntries(
      ['train', 'test'].flatMap((split) => [
        [`${split}/image.npy`, npy(shape, images)],
        [`${split}/label.npy`, npy([count], labels)],
      ]),
    ),
    hasTest: true,
    altered: ['train/image.npy', npy(shape, changedImages)],
    damaged: [
      'train/label.npy',
      npy([5], labels.subarray(1)),
      /image\.npy has 6 samples, but .*label\.npy has 5/,
    ],
  },
  {
    name: 'a .npz archive',
    path: 'data.npz',
    files: { 'data.npz': archive(images, 0) },
    hasTest: true,
    altered: ['data.npz', archive(changedImages, 0)],
    damaged: [
      'data.npz',
      archive(images, 0).subarray(0, -30),
      /data\.npz cannot be used: .*Save it again with numpy\.savez/,
    ],
  },
  {
    name: 'a compressed .npz archive',
    path: 'data.npz',
    files: { 'data.npz': archive(images, 6) },
    hasTest: true,
    altered: ['data.npz', archive(changedImages, 6)],
    damaged: ['data.npz', Buffer.from('not a zip file'), /data\.npz cannot be used: /],
  },
  {
    name: "CIFAR-10's binary files",
    path: '.',
    files: {
      'data_batch_1.bin': cifar(images, 0, 4),
      'data_batch_2.bin': cifar(images, 4, 6),
      'test_batch.bin': cifar(images, 0, 6),
    },
    hasTest: true,
    altered: ['data_batch_2.bin', cifar(changedImages, 4, 6)],
    damaged: [
      'data_batch_2.bin',
      cifar(images, 4, 6).subarray(1),
      /data_batch_2\.bin has 6145 bytes, .* truncated/,
    ],
  },
  {
    name: 'folders of images',
    hasFileForEach: true,
    path: '.',
    files: { ...imageFiles('train'), ...imageFiles('test') },
    hasTest: true,
    altered: [`train/${imageName(count - 1)}`, png(changedImages, count - 1)],
    damaged: [
      `train/${imageName(3)}`,
      png(images, 3).subarray(0, 60),
      /train\/class-1\/3\.png \(the file is truncated/,
    ],
  },
  {
    name: 'folders of images without splits',
    hasFileForEach: true,
    path: 'train',
    files: imageFiles('train'),
    hasTest: false,
    altered: [`train/${imageName(count - 1)}`, png(changedImages, count - 1)],
    damaged: [`train/${imageName(0)}`, 'no image', /class-0\/0\.png \(it is not PNG, JPEG/],
  },
  {
    name: 'a module',
    path: 'data.mjs',
    files: { 'data.mjs': module(images) },
    hasTest: true,
    altered: ['other.mjs', module(changedImages)],
    damaged: [
      'bad.mjs',
      module(images).replace("dtype: 'uint8'", "dtype: 'int8'"),
      /bad\.mjs has a bad default export: fields\.image\.dtype/,
    ],
  },
  {
    name: 'a table',
    samples: tableSamples,
    path: 'train.csv',
    files: {
      'train.csv': `size,form\n${table}`,
      'test.csv': `size;form\r\n${table.replaceAll(',', ';')}`,
    },
    hasTest: true,
    altered: ['train.csv', `size,form\n${table.replace('flat', 'round')}`],
    damaged: [
      'train.csv',
      `size,form\n${table.slice(0, -6)}`,
      /train\.csv: .* line 7 has 1 columns, but the first row has 2/,
    ],
  },
  {
    name: 'text',
    samples: textSamples,
    path: 'train.txt',
    files: { 'train.txt': text, 'test.txt': `\ufeff${text}\r\n` },
    hasTest: true,
    altered: ['train.txt', `${text.slice(0, -1)}!`],
    damaged: [
      'train.txt',
      Buffer.from([...Buffer.from(text), 0xe9]),
      /train\.txt: byte 49, in line 1, is not UTF-8/,
    ],
  },
  {
    name: 'lines of JSON',
    samples: textSamples,
    path: '.',
    files: {
      'train.jsonl': JSON.stringify({ text: `${text}\n` }),
      'test.jsonl': JSON.stringify({ id: 7, text: `${text}\n` }),
    },
    hasTest: true,
    altered: ['train.jsonl', JSON.stringify({ text: `${text.slice(0, -1)}!\n` })],
    damaged: [
      'train.jsonl',
      `{"text": "${text.replaceAll(/["\\]/g, '')}`,
      /train\.jsonl: line 1 is not JSON/,
    ],
  },
];

for (const implementation of implementations) {
  describe(implementation.name, () => {
    const { recipe, fields } = implementation.samples ?? imageSamples;
    const place = async (
      t: TestContext,
    ): Promise<{ directory: string; open: (split?: Split, path?: string) => Promise<Dataset> }> => {
      const directory = await temporaryDirectory(t);
      await writeFiles(directory, implementation.files);
      const open = (split: Split = 'train', path = implementation.path): Promise<Dataset> =>
        loadDataset({
          path: join(directory, path),
          split,
          recipe: { name: recipe.name, data: recipe.data },
        });
      return { directory, open };
    };

    test('returns samples in the requested order, including repeats', async (t) => {
      const { open } = await place(t);
      const dataset = await open();
      assert.equal(dataset.count, count);
      assert.deepEqual(
        dataset.fields.map(({ name, shape: own }) => [name, own]),
        Object.entries(fields).map(([name, { shape: own }]) => [name, own]),
      );
      fc.assert(
        fc.property(fc.array(fc.nat({ max: count - 1 }), { maxLength: 9 }), (wanted) => {
          const ids = Uint32Array.from(wanted);
          for (const field of dataset.fields) {
            const out = new Uint8Array(ids.length * fieldBytes(field));
            dataset.read(field.name, ids, out);
            const numbers = new { uint8: Uint8Array, int32: Int32Array, float32: Float32Array }[
              field.dtype
            ](out.buffer);
            const width = numbers.length / ids.length;
            wanted.forEach((id, row) => {
              const own = numbers.subarray(row * width, (row + 1) * width);
              assert.ok(
                Buffer.from(own).equals(Buffer.from(fields[field.name]!.of(id))),
                `sample ${id}, field ${field.name}`,
              );
            });
          }
        }),
        { numRuns: 30 },
      );
      dataset.close();
    });

    test("the data set's SHA-256 depends on every sample and nothing else", async (t) => {
      const { directory, open } = await place(t);
      const first = await open();
      const sha256 = first.computeSha256();
      assert.match(sha256, /^[0-9a-f]{64}$/);
      first.close();
      const again = await open();
      assert.equal(again.computeSha256(), sha256);
      again.close();
      const [name, bytes] = implementation.altered;
      await writeFiles(directory, { [name]: bytes });
      const other = await open(
        'train',
        implementation.path.endsWith('.mjs') ? name : implementation.path,
      );
      assert.notEqual(other.computeSha256(), sha256);
      if (first.stamp !== undefined) assert.equal(again.stamp, first.stamp);
      other.close();
    });

    test('opens the test split, or reports that there is none', async (t) => {
      const { open } = await place(t);
      if (implementation.hasTest) {
        const dataset = await open('test');
        assert.equal(dataset.count, count);
        return dataset.close();
      }
      return assert.rejects(
        open('test'),
        (error) => error instanceof LockstepError && /has no test split/.test(error.message),
      );
    });

    test('throws on invalid sample IDs, fields and buffer sizes', async (t) => {
      const { open } = await place(t);
      const dataset = await open();
      const [field] = dataset.fields;
      const { name } = field!;
      const out = new Uint8Array(fieldBytes(field!));
      assert.throws(() => dataset.read(name, Uint32Array.of(count), out), /no sample 6/);
      assert.throws(
        () => dataset.read(name, Uint32Array.of(0), out.subarray(1)),
        /do not match an output buffer/,
      );
      assert.throws(() => dataset.read('depth', Uint32Array.of(0), out), /no field depth/);
      dataset.close();
    });

    test('reports corrupt data before training, by error or warning', async (t) => {
      const { directory, open } = await place(t);
      const [name, bytes, says] = implementation.damaged;
      await rm(join(directory, name), { force: true });
      await writeFiles(directory, { [name]: bytes });
      if (implementation.hasFileForEach === true)
        return assert.match(warnings(await open('train', implementation.path)).join(), says);
      const prepare = async (): Promise<void> => {
        const dataset = await open(
          'train',
          implementation.path.endsWith('.mjs') ? name : implementation.path,
        );
        // What a run does with its data before it begins.
        checkFields(recipe, dataset);
        dataset.computeSha256();
      };
      await assert.rejects(prepare(), (error) => {
        assert.ok(error instanceof LockstepError, String(error));
        assert.equal(error.code, 'data-invalid');
        assert.match(error.message, says);
        return true;
      });
    });
  });
}
