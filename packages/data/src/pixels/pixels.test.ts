/** Which arrays are images, and the bytes that recipes get from them. */
import assert from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { dataInputs, type DataSpecs, elementCount } from '@lockstep/shared';
import type { Dataset } from '../common/dataset.ts';
import { sampleSourceFor } from '../inputs/sample-source.ts';
import { knownTableOf } from '../loading/stored-data.ts';
import { describeData } from '../loading/infer-kind.ts';
import { loadDataset, planData, type PlanRequest } from '../plan-data.ts';
import {
  loadAsRun,
  npy,
  refused,
  said,
  storedOf,
  valuesOf,
  warnings,
  writeFiles,
} from '../testing.ts';
import { inputsOfImages } from './infer-pixels.ts';

type Files = Readonly<Record<string, Uint8Array | string>>;

const count = 24;
const range = (length: number): number[] => Array.from({ length }, (_, index) => index);
/** A fixed number from 0 to below 1 that does not resemble those of its neighbours. */
const noise = (index: number): number => Math.abs(Math.sin(index * index + 1) * 43_758.5) % 1;

/** A bright spot, whose place differs by sample and channel. The channels are last by default. */
function spots({ side = 8, channels = 1, white = 255, isPlanar = false } = {}): number[] {
  return range(count * side * side * channels).map((index) => {
    const [sample, at] = [
      Math.floor(index / (side * side * channels)),
      index % (side * side * channels),
    ];
    const channel = isPlanar ? Math.floor(at / side ** 2) : at % channels;
    const pixel = isPlanar ? at % side ** 2 : Math.floor(at / channels);
    const [x, y] = [0, 1].map((axis) => Math.floor(side * noise(6 * sample + 2 * channel + axis)));
    const distance = Math.hypot((pixel % side) - x!, Math.floor(pixel / side) - y!);
    return Math.round(white * Math.exp(-((3 * distance) / side) * ((3 * distance) / side)));
  });
}
const grey = spots();
const colour = spots({ channels: 3 });
const planar = spots({ channels: 3, isPlanar: true });
const digits = spots({ white: 16 });
const stretched = digits.map((value) => Math.round((value * 255) / 16));
const labels = range(count).map((index) => index % 3);

const rowsOf = (shape: readonly number[], values: readonly number[]): number[] => [
  values.length / elementCount(shape),
  ...shape,
];
const bytes = (shape: number[], values: number[]) =>
  npy('|u1', rowsOf(shape, values), Uint8Array.from(values));
const floats = (shape: number[], values: number[]) =>
  npy('<f8', rowsOf(shape, values), Float64Array.from(values));
const integers = (shape: number[], values: number[]) =>
  npy('<i8', rowsOf(shape, values), BigInt64Array.from(values, BigInt));

function inFortranOrder(shape: [number, number], values: number[]): Buffer {
  const [height, width] = shape;
  const reordered = range(values.length).map((index) => {
    const [sample, rest] = [index % count, Math.floor(index / count)];
    return values[(sample * height + (rest % height)) * width + Math.floor(rest / height)]!;
  });
  const file = integers(shape, reordered);
  file.write('True, ', file.indexOf('False,'));
  return file;
}

async function folderOf(t: TestContext, files: Files): Promise<string> {
  const path = await mkdtemp(join(tmpdir(), 'lockstep-pixels-'));
  t.after(() => rm(path, { recursive: true }));
  await writeFiles(path, files);
  return path;
}
const forImages = { split: 'train', draftInputs: inputsOfImages, findsClasses: true } as const;
const open = async (t: TestContext, files: Files, more: Partial<PlanRequest> = {}) =>
  loadDataset({ path: await folderOf(t, files), ...forImages, ...more });
const reading = (data: DataSpecs['data']): Partial<PlanRequest> => ({
  recipe: { name: 'r', data },
  findsClasses: false,
});
const shapeOf = ({ fields }: Dataset): string => fields[0]!.shape.join(' x ');
const csv = (rows: readonly (readonly unknown[])[]): string =>
  rows.map((row) => row.join()).join('\n');
const sampleOf = (values: number[], id: number): number[] =>
  values.slice((id * values.length) / count, ((id + 1) * values.length) / count);
const pixelTable = (values: number[]): string =>
  csv([
    [...range(values.length / count).map((at) => `pixel${at}`), 'target'],
    ...labels.map((label, id) => [...sampleOf(values, id), label]),
  ]);

describe('images in arrays', () => {
  for (const [form, array, expected, says] of [
    ['floats up to 255', floats([8, 8], grey), grey, /255 is white/],
    ['rows of int64', integers([64], grey), grey, /rows of 64/],
    [
      'floats up to 1',
      floats(
        [8, 8, 1],
        grey.map((value) => value / 255),
      ),
      grey,
      / 1 is white/,
    ],
    [
      'floats from -1',
      floats(
        [1, 8, 8],
        grey.map((value) => value / 127.5 - 1),
      ),
      grey,
      /-1 is black/,
    ],
    ['rows of floats up to 16', floats([64], digits), stretched, /16 is white/],
    ['bytes up to 16', bytes([8, 8], digits), stretched, /16 is white/],
    ['arrays in Fortran order', inFortranOrder([8, 8], grey), grey, /255 is white/],
    ['bytes with channels first', bytes([3, 8, 8], planar), colour, /channels first/],
    ['rows of colour planes', bytes([192], planar), colour, /channels first/],
    ['rows of colour pixels', bytes([192], colour), colour, /8 x 8 x 3: 0 is black/],
  ] as const)
    test(`${form} are images, and keep their labels`, async (t) => {
      const path = await folderOf(t, { 'data.npy': array, 'target.npy': integers([], labels) });
      const { kind, isDoubtful } = await describeData(path);
      assert.deepEqual([kind, isDoubtful], ['pictures', undefined]);
      const dataset = await loadDataset({ path, ...forImages });
      assert.equal(shapeOf(dataset), `8 x 8 x ${expected === colour ? 3 : 1}`);
      assert.deepEqual(valuesOf(dataset, 'image'), expected);
      assert.deepEqual(valuesOf(dataset, 'label'), labels);
      assert.match(said(dataset), says);
    });

  const values = range(count * 64).map(noise);
  const walks = values.map((_, at) =>
    Math.round(
      values.slice(at - (at % 64), at + 1).reduce((sum, step) => sum + 9 * step - 4.5, 120),
    ),
  );
  for (const [form, array] of [
    [
      'embeddings',
      floats(
        [64],
        values.map((value) => 2 * value - 1),
      ),
    ],
    [
      'counts',
      floats(
        [64],
        values.map((value) => Math.floor(17 * value)),
      ),
    ],
    ['time series of whole numbers', floats([64], walks)],
    [
      'smooth z-scores',
      floats(
        [64],
        grey.map((value) => value / 50 - 0.4),
      ),
    ],
    ['three sensors', floats([3, 2, 32], values)],
  ] as const)
    test(`${form} are numbers`, async (t) => {
      assert.equal((await describeData(await folderOf(t, { 'x.npy': array }))).kind, 'numbers');
    });

  test('rows of floats are numbers if a target is named', async (t) => {
    const path = await folderOf(t, {
      'x.npy': floats([64], digits),
      'y.npy': integers([], labels),
    });
    const table = { target: 'y', isPreferred: true };
    assert.equal((await describeData(path, { table })).kind, 'numbers');
  });

  test('a recipe that reads numbers gets them as they are stored', async (t) => {
    const data = { x: { shape: [64], dtype: 'float32' } } as const;
    assert.deepEqual(
      valuesOf(await open(t, { 'x.npy': floats([64], digits) }, reading(data))),
      digits,
    );
  });

  test('a recipe that declares channels first gets them first', async (t) => {
    const data = { x: { shape: [3, 8, 8], range: [0, 1] } } as const;
    assert.deepEqual(
      valuesOf(await open(t, { 'x.npy': bytes([3, 8, 8], planar) }, reading(data))),
      planar,
    );
  });

  test('a recipe with a wide range gets dim pixels unscaled', async (t) => {
    const data = { x: { shape: [8, 8], range: [0, 255] } } as const;
    assert.deepEqual(
      valuesOf(await open(t, { 'x.npy': bytes([8, 8], digits) }, reading(data))),
      digits,
    );
  });

  test('a draft that takes rows of bytes is given rows', async (t) => {
    const draftInputs = dataInputs({ data: { x: { shape: [64], range: [0, 1] } } });
    assert.equal(shapeOf(await open(t, { 'x.npy': bytes([64], grey) }, { draftInputs })), '64');
  });

  test('each array that a recipe reads as pixels is converted', async (t) => {
    const spec = { shape: [8, 8, 3], range: [0, 1] } as const;
    const files = { 'a.npy': bytes([3, 8, 8], planar), 'b.npy': floats([3, 8, 8], planar) };
    const dataset = await open(t, files, reading({ a: spec, b: spec }));
    assert.deepEqual([valuesOf(dataset, 'a'), valuesOf(dataset, 'b')], [colour, colour]);
  });

  test('files of one sample each may have their channels first', async (t) => {
    const file = (id: number) => npy('|u1', [3, 8, 8], Uint8Array.from(sampleOf(planar, id)));
    const dataset = await open(t, { 'cat/0.npy': file(0), 'dog/1.npy': file(1) });
    assert.deepEqual(valuesOf(dataset, 'image'), colour.slice(0, 2 * 192));
  });

  test('z-scores are refused as pixels, with their range', async (t) => {
    const files = {
      'x.npy': floats(
        [8, 8],
        grey.map((value) => value / 85 - 0.5),
      ),
    };
    await assert.rejects(open(t, files), refused(/values go from -0\.5 to 2\.5/));
  });

  test('pixels with a NaN are refused before training', async (t) => {
    const files = { 'x.npy': floats([8, 8], [...grey.slice(1), NaN]) };
    await assert.rejects(open(t, files), refused(/holds NaN/));
  });

  test('a test pixel beyond the range of the training split is refused', async (t) => {
    const files = { 'x_train.npy': floats([8, 8], digits), 'x_test.npy': floats([8, 8], grey) };
    const dataset = await open(t, files, { split: 'test' });
    assert.throws(() => valuesOf(dataset), refused(/sample 0 holds \d+, .* from 0 to 16/));
  });

  test('a private run does not scale by the values of other samples', async (t) => {
    const dataset = await open(t, { 'x.npy': floats([8, 8], digits) }, { isPrivate: true });
    assert.deepEqual(valuesOf(dataset), digits);
  });

  test('a stored run keeps its reading, under another SHA-256', async (t) => {
    const path = await folderOf(t, { 'x.npy': bytes([3, 8, 8], planar) });
    const now = await loadAsRun({ path, ...forImages });
    assert.deepEqual(
      valuesOf(await loadDataset({ path, split: 'train', stored: now.stored })),
      colour,
    );
    const stored = storedOf(await planData({ path, split: 'train' }));
    const former = await loadDataset({ path, ...forImages, stored });
    assert.deepEqual(valuesOf(former), planar);
    assert.notEqual(former.computeSha256(), now.computeSha256());
  });
});

describe('an array for each class', () => {
  const part = (from: number, to: number) => bytes([64], grey.slice(64 * from, 64 * to));
  const classesOf = (dataset: Dataset): string =>
    valuesOf(dataset, 'label')
      .map((index) => dataset.fields[1]!.names![index])
      .join(' ');

  for (const [names, ends, expected] of [
    [['apple', 'cat', 'door'], [2, 4, 6], 'apple apple cat cat door door'],
    [['bitmap_bus', 'bitmap_car', 'bitmap_train'], [1, 4, 6], 'bus car car car train train'],
    [['class_2', 'class_9', 'class_10'], [3, 4, 6], '2 2 2 9 10 10'],
  ] as const)
    test(`${names.join(', ')} are read whole, as classes`, async (t) => {
      const files = names.map((name, at) => [`${name}.npy`, part(ends[at - 1] ?? 0, ends[at]!)]);
      const dataset = await open(t, Object.fromEntries(files));
      assert.deepEqual(valuesOf(dataset, 'image'), grey.slice(0, 6 * 64));
      assert.equal(classesOf(dataset), expected);
    });

  test('the test split may lack a class', async (t) => {
    const files = {
      'cat_train.npy': part(0, 2),
      'dog_train.npy': part(2, 3),
      'dog_test.npy': part(3, 5),
    };
    assert.equal(classesOf(await open(t, files, { split: 'test' })), 'dog dog');
  });

  test('the test split keeps the images of a class that training lacks', async (t) => {
    const files = {
      'cat_train.npy': part(0, 2),
      'dog_train.npy': part(2, 3),
      'dog_test.npy': part(3, 4),
      'owl_test.npy': part(4, 6),
    };
    assert.deepEqual(valuesOf(await open(t, files, { split: 'test' }), 'label'), [1, -1, -1]);
  });

  test('more than 64 files of many images are classes too', async (t) => {
    const drawings = npy('|u1', [100, 784], new Uint8Array(78_400));
    const names = range(65).map((index) => `${'q'.repeat(index + 1)}.npy`);
    const dataset = await open(t, Object.fromEntries(names.map((name) => [name, drawings])));
    assert.deepEqual([dataset.count, dataset.fields[1]!.names!.length], [6500, 65]);
  });

  for (const [first, second] of [
    ['clean', 'noisy'],
    ['x', 'y'],
    ['part_0', 'part_1'],
  ] as const)
    test(`${first} and ${second} are no classes, and the unread one is named`, async (t) => {
      const dataset = await open(t, {
        [`${first}.npy`]: part(0, 2),
        [`${second}.npy`]: part(2, 4),
      });
      assert.equal(dataset.count, 2);
      assert.match(warnings(dataset).join(), new RegExp(`not those of ${second}`));
    });

  test('a recipe or --fields that names an array reads it alone', async (t) => {
    const files = { 'cat.npy': part(0, 2), 'dog.npy': part(2, 4) };
    for (const more of [reading({ dog: { shape: [64], range: [0, 1] } }), { fields: 'image=dog' }])
      assert.equal((await open(t, files, more)).count, 2);
  });

  test('a damaged class is refused', async (t) => {
    const files = {
      'ant.npy': part(0, 2),
      'bee.npy': part(2, 4),
      'cat.npy': part(4, 6).subarray(0, -1),
    };
    await assert.rejects(open(t, files), refused(/cat\.npy .* truncated/));
  });
});

describe('images in tables', () => {
  const packed = csv([
    ['emotion', 'pixels', 'Usage'],
    ...labels.map((label, id) => [
      label,
      sampleOf(grey, id).join(' '),
      id < 20 ? 'Training' : 'PublicTest',
    ]),
  ]);

  for (const [form, table, expected] of [
    ['pixels up to 16', pixelTable(digits), stretched],
    ['colour pixels', pixelTable(colour), colour],
    ['colour planes', pixelTable(planar), colour],
    ['pixels in one cell', packed, grey],
  ] as const)
    test(`${form} are read alike for training and for predictions`, async (t) => {
      const path = join(await folderOf(t, { 'a.csv': table }), 'a.csv');
      const dataset = await loadAsRun({ path, ...forImages });
      assert.deepEqual(
        valuesOf(dataset, 'image'),
        expected.slice(0, (expected.length / count) * dataset.count),
      );
      assert.deepEqual(valuesOf(dataset, 'label'), labels.slice(0, dataset.count));
      const shape = [8, 8, expected === colour ? 3 : 1];
      const inputs = dataInputs({ data: { image: { shape, range: [0, 255] } } });
      const { samples } = await sampleSourceFor(inputs, {
        known: knownTableOf(dataset.stored),
      }).open(path);
      const asked: number[] = [];
      for await (const { sample } of samples) {
        assert.ok(!(sample instanceof Error));
        asked.push(...Array.from(sample.values[0]!, Math.round));
      }
      assert.deepEqual(asked, expected);
    });

  test('a column beside packed pixels gives the splits', async (t) => {
    assert.equal((await open(t, { 'a.csv': packed })).count, 20);
    const heldOut = await open(t, { 'a.csv': packed }, { split: 'test' });
    assert.deepEqual(valuesOf(heldOut, 'image'), grey.slice(20 * 64));
  });
});
