/**
 * Every route to a score gives the same score: a run's own evaluation, `evaluate` with and without
 * `--data`, and the answers of `predict`, `loadPredictor` and the export. Each test split is sorted by
 * class, and has several batches and a short last one.
 */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { loadPredictor, loadTensorFlow } from '@lockstep/coordinator';
import { sequence, uniform } from '@lockstep/shared';
import { parquetWriteBuffer } from 'hyparquet-writer';
import { PNG } from 'pngjs';
import { idx, npy, writeFiles } from '../../packages/data/src/testing.ts';
import { writeTinyLlama } from '../../packages/models/src/families/llama/testing.ts';
import { noRuntime, outputOf, python } from '../onnx/runtimes.ts';
import { longOnly } from '../support/form.ts';
import { start, temporaryDirectory } from '../support/harness.ts';
import { cacheIn, trainHere } from '../support/here.ts';

const classes = ['dark', 'grey', 'light'];
const bits = sequence(1, 0, 0, 0);

/** The classes overlap, so a model is right in only some of the samples. */
const samplesOf = (counts: readonly number[]) =>
  counts.flatMap((length, level) =>
    Array.from({ length }, () => {
      const brightness = 30 + 45 * level + 90 * uniform(bits);
      const pixels = Array.from({ length: 256 }, () => Math.round(brightness + 30 * uniform(bits)));
      return { level, shade: classes[level]!, pixels };
    }),
  );
const [training, heldOut] = [samplesOf([30, 30, 30]), samplesOf([17, 12, 8])];
type Sample = (typeof training)[number];
type Files = Record<string, string | Uint8Array>;

/** In `data/` are both splits, and in `other/` the test split again. */
interface Kind {
  readonly flags: readonly string[];
  readonly files: Files;
  /** What `evaluate --data` gets. */
  readonly other: string;
  readonly isRare?: true;
}

interface KindWithClasses extends Kind {
  /** The name of a sample's class in the answers. */
  readonly classOf: (sample: Sample) => string;
  /** The test split as `predict` gets it, as `predict.py` does, and as `loadPredictor` does. */
  readonly predicted: string;
  readonly inputs: readonly string[];
  readonly samples: readonly (Record<string, number> | Buffer)[];
}

type Write = (split: string, samples: readonly Sample[]) => Files;
const within = (folder: string, files: Files): Files =>
  Object.fromEntries(Object.entries(files).map(([name, bytes]) => [`${folder}/${name}`, bytes]));
const splitsOf = (write: Write): Files => ({
  ...within('data', { ...write('train', training), ...write('test', heldOut) }),
  ...within('other', write('test', heldOut)),
});

/** One column rises with the class and one falls, so a route that mixes them up is noticed. */
const rowOf = ({ pixels: [left, right] }: Sample) => ({ left: left!, right: 255 - right! });
const csvOf = (samples: readonly Sample[]): string =>
  ['left,right,label', ...samples.map((each) => [...Object.values(rowOf(each)), each.shade])].join(
    '\n',
  );
const parquetOf = (samples: readonly Sample[]): Uint8Array =>
  new Uint8Array(
    parquetWriteBuffer({
      rowGroupSize: 10,
      columnData: [
        { name: 'left', data: samples.map((each) => rowOf(each).left) },
        { name: 'right', data: samples.map((each) => rowOf(each).right) },
        { name: 'label', data: samples.map(({ shade }) => shade) },
      ],
    }),
  );

const table = (ending: string, write: typeof csvOf | typeof parquetOf): KindWithClasses => ({
  flags: ['--recipe', 'numbers', '--target', 'label'],
  files: {
    ...splitsOf((split, samples) => ({ [`${split}.${ending}`]: write(samples) })),
    'rows.csv': csvOf(heldOut),
  },
  other: `other/test.${ending}`,
  classOf: ({ shade }) => shade,
  predicted: `other/test.${ending}`,
  inputs: ['rows.csv'],
  samples: heldOut.map(rowOf),
});

function pngOf({ pixels }: Sample): Buffer {
  const data = Buffer.from(pixels.flatMap((grey) => [grey, grey, grey, 255]));
  return PNG.sync.write(Object.assign(new PNG({ width: 16, height: 16 }), { data }));
}
const inFolders =
  (ending: string, write: (sample: Sample) => Buffer): Write =>
  (split, samples) =>
    Object.fromEntries(
      samples.map((each, at) => [`${split}/${each.shade}/${100 + at}.${ending}`, write(each)]),
    );
const pictures = inFolders('png', pngOf)('pictures', heldOut);

/** However a classifier's images were stored, it predicts for PNG files. */
const images = (files: Files, other: string, hasNames: boolean): KindWithClasses => ({
  flags: ['--recipe', 'classifier'],
  files: { ...files, ...pictures },
  other,
  classOf: ({ shade, level }) => (hasNames ? shade : String(level)),
  predicted: 'pictures',
  inputs: Object.keys(pictures),
  samples: heldOut.map(pngOf),
});

const pixelsOf = (samples: readonly Sample[]): Uint8Array =>
  Uint8Array.from(samples.flatMap(({ pixels }) => pixels));
const asIdx: Write = (split, samples) => ({
  [`${split}-images-idx3-ubyte`]: idx([samples.length, 16, 16], pixelsOf(samples)),
  [`${split}-labels-idx1-ubyte`]: idx(
    [samples.length],
    Uint8Array.from(samples, ({ level }) => level),
  ),
});
const asPixelTable: Write = (split, samples) => ({
  [`${split}.csv`]: [
    ['label', ...samples[0]!.pixels.map((_, at) => `pixel${at}`)],
    ...samples.map(({ level, pixels }) => [level, ...pixels]),
  ].join('\n'),
});
const asArrays = inFolders('npy', (sample) => npy('|u1', [16, 16], pixelsOf([sample])));
/** No score may count it. */
const copyInTestSplit = { 'data/test/dark/copy.png': pngOf(training[0]!) };

const kindsWithClasses: Record<string, KindWithClasses> = {
  'a table, in memory': table('csv', csvOf),
  'a table in Parquet': { ...table('parquet', parquetOf), isRare: true },
  'a folder of images, which a thread reads': images(
    { ...splitsOf(inFolders('png', pngOf)), ...copyInTestSplit },
    'other/test',
    true,
  ),
  'IDX files, in memory': images(splitsOf(asIdx), 'other/test-images-idx3-ubyte', false),
  'a table of pixels': { ...images(splitsOf(asPixelTable), 'other/test.csv', false), isRare: true },
  'an array for each sample': { ...images(splitsOf(asArrays), 'other/test', true), isRare: true },
};

const textOf = ({ pixels, shade }: Sample): string => `${pixels.slice(0, 3).join()} is ${shade}.`;
const chatOf = ({ pixels, shade }: Sample): string =>
  JSON.stringify({ prompt: pixels.slice(0, 3).join(), completion: shade });
const inLines = (ending: string, write: (sample: Sample) => string): Files =>
  splitsOf((split, samples) => ({ [`${split}.${ending}`]: samples.map(write).join('\n') }));

/** Their models answer with texts, which have no score. */
const kindsOfText: Record<string, Kind> = {
  chats: {
    flags: ['--recipe', 'llama', '--init-from', 'base', '--set', 'context=64'],
    files: inLines('jsonl', chatOf),
    other: 'other/test.jsonl',
  },
  'a text': {
    flags: ['--recipe', 'gpt', '--grid-every', '0'],
    files: inLines('txt', (sample) => textOf(sample).repeat(4)),
    other: 'other/test.txt',
    isRare: true,
  },
};

async function command(t: TestContext, ...args: string[]): Promise<void> {
  const program = start(t, 'coordinator', args);
  assert.equal((await program.exited).code, 0, program.output());
}

/** Trains, and asserts that `evaluate` has the run's own scores, with and without `--data`. */
async function compareScores(t: TestContext, { flags, files, other }: Kind, steps: number) {
  const folder = await temporaryDirectory(t);
  cacheIn(t, folder);
  await writeFiles(folder, files);
  const base = flags.includes('base') ? await writeTinyLlama(join(folder, 'base')) : '';
  const given = flags.map((flag) => (flag === 'base' ? base : flag));
  const length = ['--batch-size', '8', '--shards', '2', '--steps', String(steps)];
  const { directory } = await trainHere(t, {
    args: ['--data', join(folder, 'data'), ...given, ...length, '--evaluate-every', '0'],
  });
  const own = JSON.parse(await readFile(join(directory, 'evaluations.jsonl'), 'utf8'));
  assert.ok(own.samples > 16 && own.samples % 8 !== 0, `${own.samples} samples`);
  for (const [to, ...more] of [['own'], ['others', '--data', join(folder, other)]]) {
    await command(t, 'evaluate', directory, '--to', join(folder, to!), ...more);
    const text = await readFile(join(folder, to!, 'evaluation.json'), 'utf8');
    const [{ samples, metrics }] = JSON.parse(text).evaluations;
    assert.deepEqual([samples, metrics], [own.samples, own.metrics], to);
  }
  return { folder, directory, own };
}

/** Reads the predicted classes from CSV, whose last two columns are those and their probabilities. */
const answersIn = (csv: string): string[] =>
  csv
    .trim()
    .split(/\r?\n/)
    .slice(1)
    .map((row) => row.split(',').at(-2)!);

describe('the routes to a score agree', () => {
  for (const [name, kind] of Object.entries(kindsOfText))
    test(`for ${name}`, { skip: kind.isRare === true && longOnly }, async (t) => {
      await compareScores(t, kind, 5);
    });

  for (const [name, kind] of Object.entries(kindsWithClasses))
    test(`for ${name}`, { skip: kind.isRare === true && longOnly }, async (t) => {
      const { folder, directory, own } = await compareScores(t, kind, 300);
      assert.equal(own.samples, heldOut.length);

      const [data, file] = [join(folder, kind.predicted), join(folder, 'answers.csv')];
      await command(t, 'predict', directory, '--data', data, '--to', file);
      const answers = answersIn(await readFile(file, 'utf8'));
      const right = heldOut.filter((sample, at) => kind.classOf(sample) === answers[at]).length;
      assert.ok(right > 12 && right < heldOut.length && new Set(answers).size > 1, answers.join());
      assert.ok(Math.abs(right / heldOut.length - own.metrics.accuracy) < 1e-6);

      const predictor = await loadPredictor(await loadTensorFlow({ backend: 'wasm' }), directory);
      t.after(() => predictor.dispose());
      const served = await predictor.predict(kind.samples);
      assert.deepEqual(
        served.map(({ prediction }) => String(prediction)),
        answers,
      );

      await t.test('and its export', { skip: noRuntime }, async () => {
        const to = join(folder, 'onnx');
        await command(t, 'export', directory, '--format', 'onnx', '--to', to);
        const paths = kind.inputs.map((each) => join(folder, each));
        assert.deepEqual(
          answersIn(await outputOf(python, join(to, 'predict.py'), ...paths)),
          answers,
        );
      });
    });
});
