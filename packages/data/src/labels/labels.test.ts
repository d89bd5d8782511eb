/** Labels beside images in arrays: where they are found, and the class that each sample gets. */
import assert from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { listClasses } from '@lockstep/shared';
import { checkMutations } from '../../../../test/support/mutations.ts';
import { openNpyStrings } from '../arrays/npy-strings.ts';
import { residentFile } from '../common/data-file.ts';
import type { Dataset } from '../common/dataset.ts';
import { givenData } from '../loading/field-specs.ts';
import { loadDataset, planData, type PlanRequest } from '../plan-data.ts';
import { idx, npy, refused, said, storedOf, valuesOf, warnings, writeFiles } from '../testing.ts';

type Files = Readonly<Record<string, Uint8Array | string>>;

const pixels = Uint8Array.from({ length: 4 * 64 }, (_, index) => index >> 6);
const images = npy('|u1', [4, 8, 8], pixels);
const integers = (...values: number[]) =>
  npy('<i8', [values.length], BigInt64Array.from(values, BigInt));
const floats = (...values: number[]) => npy('<f8', [values.length], Float64Array.from(values));
function strings(...values: string[]): Buffer {
  const points = new Uint32Array(6 * values.length);
  values.forEach((value, row) =>
    points.set(
      Array.from(value, (each) => each.codePointAt(0)!),
      6 * row,
    ),
  );
  return npy('<U6', [values.length], points);
}
/** Four objects, as `pickle.dumps(numpy.array(values, dtype=object))` wrote them. */
const pickled = (hex: string): Buffer => npy('|O', [4], Buffer.from(hex, 'hex'));
const protocol3 =
  '8003636e756d70792e5f636f72652e6d756c746961727261790a5f7265636f6e7374727563740a7100636e756d70790a6e6461727261790a71014b008571024301627103877104527105284b014b04857106636e756d70790a64747970650a710758020000004f387108898887710952710a284b0358010000007c710b4e4e4e4affffffff4affffffff4b3f74710c62895d710d28580100000037710e58060000004bc3a4666572710f680e680f65747110622e';
const protocol4 =
  '8004959b000000000000008c166e756d70792e5f636f72652e6d756c74696172726179948c0c5f7265636f6e7374727563749493948c056e756d7079948c076e6461727261799493944b0085944301629487945294284b014b04859468038c0564747970659493948c024f3894898887945294284b038c017c944e4e4e4affffffff4affffffff4b3f749462895d94288c0137948c064bc3a46665729468136814657494622e';
const beside = (arrays: Files): Files =>
  Object.fromEntries(
    Object.entries({ x_train: images, ...arrays }).map(([name, bytes]) => [`${name}.npy`, bytes]),
  );

async function requestFor(t: TestContext, files: Files): Promise<PlanRequest> {
  const path = await mkdtemp(join(tmpdir(), 'lockstep-labels-'));
  t.after(() => rm(path, { recursive: true }));
  await writeFiles(path, files);
  return { path, split: 'train', findsClasses: true };
}

const open = async (t: TestContext, files: Files, more: Partial<PlanRequest> = {}) =>
  loadDataset({ ...(await requestFor(t, files)), ...more });
const classesOf = (dataset: Dataset) => listClasses(givenData(dataset).data.label);
const labelsOf = (dataset: Dataset): string =>
  valuesOf(dataset, 'label')
    .map((index) => classesOf(dataset)[index]!.name)
    .join(' ');

const digits = Uint8Array.of(7, 3, 10, 3);
const oneHot = Uint8Array.of(0, 0, 1, 1, 0, 0, 0, 0, 1, 1, 0, 0);
const table = [
  ['label', ...Array.from({ length: 64 }, (_, index) => `pixel${index}`)].join(),
  ...Array.from(digits, (digit) => [digit, ...pixels.subarray(64, 128)].join()),
].join('\n');

describe('labels of arrays', () => {
  for (const [name, files, labels, classes] of [
    ["Keras' names", beside({ y_train: integers(...digits) }), '7 3 10 3', '3 7 10'],
    ['a column', beside({ labels: npy('|u1', [4, 1], digits) }), '7 3 10 3', '3 7 10'],
    [
      'floats',
      beside({ target: floats(2020, 1999, 2020, 1999) }),
      '2020 1999 2020 1999',
      '1999 2020',
    ],
    ['signs', beside({ Y: integers(1, -1, 1, 1) }), '1 -1 1 1', '-1 1'],
    ['one-hot rows', beside({ label: npy('|u1', [4, 3], oneHot) }), '2 0 2 0', '0 2'],
    ['strings', beside({ label: strings('🐕', 'Käfer', 'a', 'a') }), '🐕 Käfer a a', 'Käfer a 🐕'],
    ['pickled strings', beside({ y: pickled(protocol3) }), '7 Käfer 7 Käfer', '7 Käfer'],
    ['pickled strings in frames', beside({ y: pickled(protocol4) }), '7 Käfer 7 Käfer', '7 Käfer'],
    ['bytes', beside({ y: npy('|S2', [4], Buffer.from('109\x00109\x00')) }), '10 9 10 9', '9 10'],
    [
      'IDX files',
      {
        'train-images-idx3-ubyte': idx([4, 8, 8], pixels),
        'train-labels-idx1-ubyte': idx([4], digits),
      },
      '7 3 10 3',
      '3 7 10',
    ],
    ['a table of pixels', { 'train.csv': table }, '7 3 10 3', '3 7 10'],
  ] as const)
    test(`infers the classes from the values that occur: ${name}`, async (t) => {
      const dataset = await open(t, files);
      assert.deepEqual(
        dataset.fields.map((field) => field.name),
        ['image', 'label'],
      );
      assert.equal(labelsOf(dataset), labels);
      assert.equal(
        classesOf(dataset)
          .map((each) => each.name)
          .join(' '),
        classes,
      );
    });

  test('takes class names from a list, keeping the label values', async (t) => {
    const dataset = await open(
      t,
      beside({ targets: integers(2, 0, 2, 2), classes: strings('coat', 'hat', 'bag') }),
    );
    assert.equal(labelsOf(dataset), 'bag coat bag bag');
    assert.deepEqual(
      classesOf(dataset).map(({ value }) => value),
      [0, 2],
    );
  });

  test('names an unused array and the flag that selects it', async (t) => {
    for (const [labels, array, expected] of [
      ['species', strings('b', 'a', 'b', 'a'), 'b a b a'],
      ['y', integers(-1, 0, 1, 0), '-1 0 1 0'],
    ] as const) {
      const request = await requestFor(t, beside({ [labels]: array }));
      assert.match(
        warnings(await loadDataset(request)).join(),
        new RegExp(`--labels ${labels} takes`),
      );
      for (const flag of [{ labels }, { fields: `label=${labels}` }])
        assert.equal(labelsOf(await loadDataset({ ...request, ...flag })), expected);
    }
  });

  test('non-class labels cause a warning, or an error if explicitly selected', async (t) => {
    for (const [y, reason] of [
      [floats(1, 0.5, 1, 1), /sample 1 holds the float 0\.5/],
      [floats(20_240_101, 20_240_100, 1, 1), /sample 0 holds the float/],
      [strings('a', 'a', '', 'b'), /sample 2 has a string of 0 characters/],
      [npy('|O', [4], digits), /pickled.*dtype=str/],
      [pickled(protocol4.replace('6814', '4e')), /objects that are not all strings/],
      [integers(0, 1), /has 4 samples, but .* has 2/],
    ] as const) {
      const request = await requestFor(t, beside({ y }));
      assert.match(warnings(await loadDataset(request)).join(), reason);
      await assert.rejects(loadDataset({ ...request, labels: 'y' }), refused(reason));
    }
  });

  test('byte strings are UTF-8, or what --encoding names, which a stored run keeps', async (t) => {
    const bytes = (encoding: 'utf8' | 'latin1'): Buffer => {
      const rows = ['süß', 'a', 'a', 'süß'].map((each) => Buffer.from(each, encoding));
      return npy('|S6', [4], Buffer.concat(rows.map((row) => Buffer.concat([row], 6))));
    };
    const wanted = 'süß a a süß';
    assert.equal(
      labelsOf(await open(t, beside({ y: bytes('utf8'), files: bytes('latin1') }))),
      wanted,
    );
    const request = await requestFor(t, beside({ y: bytes('latin1') }));
    await assert.rejects(loadDataset(request), refused(/reads "süß".* --encoding windows-1252/));
    const plan = await planData({ ...request, encoding: 'windows-1252' });
    const stored = storedOf(plan);
    assert.equal(labelsOf(await loadDataset({ ...request, stored })), wanted);
    const reader = { kind: 'arrays', isTransposed: false } as const;
    const earlier = {
      ...storedOf({ ...plan, spec: { ...plan.spec, reader } }),
      lacksEncoding: true,
    } as const;
    assert.equal(labelsOf(await loadDataset({ ...request, stored: earlier })), wanted);
  });

  test('mutated strings and pickles are refused, or give one result', () =>
    checkMutations(
      [strings('a', 'Käfer', 'a', 'b'), pickled(protocol3), pickled(protocol4)],
      (bytes) => openNpyStrings(residentFile('y.npy', bytes))?.read(),
      { runs: 2000 },
    ));

  test('thousands of classes keep their names and values', async (t) => {
    const values = Array.from({ length: 8000 }, (_, index) => 1_000_000 + 2 * (index >> 1));
    const files = {
      'x.npy': npy('|u1', [8000, 8, 8], new Uint8Array(512_000)),
      'y.npy': integers(...values),
    };
    const classes = classesOf(await open(t, files));
    assert.deepEqual([classes.length, classes[3999]!.name], [4000, '1007998']);
  });

  test('the test split has the classes of the training split', async (t) => {
    const files = beside({
      y_train: integers(...digits),
      x_test: images,
      y_test: integers(1, 10, 5, 7),
    });
    const dataset = await open(t, files, { split: 'test' });
    assert.deepEqual(valuesOf(dataset, 'label'), [-1, 2, -1, 1]);
    assert.match(said(dataset), /2 samples count as wrong, whose classes are not trained: 1, 5\./);
  });

  test('keeps raw label values for other recipes, private runs and specs without labels', async (t) => {
    const request = await requestFor(t, beside({ y_train: integers(...digits) }));
    const stored = storedOf(await planData({ ...request, findsClasses: false }));
    const found = await loadDataset({ ...request, stored: storedOf(await planData(request)) });
    assert.equal(labelsOf(found), '7 3 10 3');
    for (const more of [{ findsClasses: false }, { isPrivate: true }, { stored }]) {
      const dataset = await loadDataset({ ...request, ...more });
      assert.deepEqual(valuesOf(dataset, 'y'), [...digits]);
      assert.notEqual(dataset.computeSha256(), found.computeSha256());
    }
  });

  test('maps byte labels to the class order of an earlier run', async (t) => {
    const files = beside({ label: npy('|u1', [4], Uint8Array.of(0, 1, 2, 1)) });
    const dataset = await open(t, files, { classOrder: { label: ['2', '9', '0', '1'] } });
    assert.deepEqual(valuesOf(dataset, 'label'), [2, 3, 0, 3]);
  });
});
