/**
 * Every route to a score gives the same score: a run's own evaluation, `evaluate` with and without
 * `--data`, and the answers of `predict`, `loadPredictor` and the export. Each test split is sorted by
 * class, and has several batches and a short last one.
 */
import assert from 'node:assert/strict';
import { cp, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { loadPredictor, loadTensorFlow } from '@lockstep/coordinator';
import { sequence, uniform } from '@lockstep/shared';
import { PNG } from 'pngjs';
import { writeFiles } from '../../packages/data/src/testing.ts';
import { noRuntime, outputOf, python } from '../onnx/runtimes.ts';
import { start, temporaryDirectory } from '../support/harness.ts';
import { trainHere } from '../support/here.ts';

const classes = ['dark', 'grey', 'light'];
const bits = sequence(1, 0, 0, 0);

/** The classes overlap, so a model is right in only some of the samples. */
const samplesOf = (counts: readonly number[]) =>
  counts.flatMap((length, level) =>
    Array.from({ length }, () => {
      const brightness = 30 + 45 * level + 90 * uniform(bits);
      const pixels = Array.from({ length: 256 }, () => Math.round(brightness + 30 * uniform(bits)));
      return { shade: classes[level]!, pixels };
    }),
  );
const [training, heldOut] = [samplesOf([30, 30, 30]), samplesOf([17, 12, 8])];
type Sample = (typeof training)[number];

interface Kind {
  readonly flags: readonly string[];
  readonly files: Record<string, string | Buffer>;
  /** Files that only the run's own test split has. */
  readonly copies?: Record<string, Buffer>;
  /** The test split, and the files in it that `predict.py` gets. */
  readonly test: string;
  readonly inputs: readonly string[];
  /** The samples for `loadPredictor`. */
  readonly samples: readonly (Record<string, number> | Buffer)[];
}

function table(columns: readonly string[], flags: readonly string[]): Kind {
  const rowOf = ({ pixels }: Sample) =>
    Object.fromEntries(columns.map((name, at) => [name, pixels[at]!]));
  const csv = (samples: readonly Sample[]): string =>
    [
      [...columns, 'label'],
      ...samples.map((sample) => [...Object.values(rowOf(sample)), sample.shade]),
    ].join('\n');
  const files = { 'train.csv': csv(training), 'test.csv': csv(heldOut) };
  return { flags, files, test: 'test.csv', inputs: ['test.csv'], samples: heldOut.map(rowOf) };
}

/** The test split also has copies of training images, which no score may count. */
function images(): Kind {
  const pngOf = ({ pixels }: Sample): Buffer => {
    const data = Buffer.from(pixels.flatMap((grey) => [grey, grey, grey, 255]));
    return PNG.sync.write(Object.assign(new PNG({ width: 16, height: 16 }), { data }));
  };
  const filesOf = (split: string, samples: readonly Sample[]) =>
    samples.map((each, at) => [`${split}/${each.shade}/${100 + at}.png`, pngOf(each)] as const);
  const tests = filesOf('test', heldOut);
  return {
    flags: ['--recipe', 'classifier'],
    files: Object.fromEntries([...filesOf('train', training), ...tests]),
    copies: { 'test/dark/copy.png': pngOf(training[0]!) },
    test: 'test',
    inputs: tests.map(([name]) => name),
    samples: tests.map(([, bytes]) => bytes),
  };
}

const kinds: Record<string, Kind> = {
  'a table, in memory': table(['left', 'right'], ['--recipe', 'numbers', '--target', 'label']),
  'a folder of images, which a thread reads': images(),
};

async function command(t: TestContext, ...args: string[]): Promise<void> {
  const program = start(t, 'coordinator', args);
  assert.equal((await program.exited).code, 0, program.output());
}

/** Reads the predicted classes from CSV, whose last two columns are those and their probabilities. */
const answersIn = (csv: string): string[] =>
  csv
    .trim()
    .split(/\r?\n/)
    .slice(1)
    .map((row) => row.split(',').at(-2)!);

describe('the routes to a score agree', () => {
  for (const [name, { flags, files, copies = {}, test: split, inputs, samples }] of Object.entries(
    kinds,
  ))
    test(`for ${name}`, async (t) => {
      const folder = await temporaryDirectory(t);
      const [data, other] = [join(folder, 'data'), join(folder, `other-${split}`)];
      await writeFiles(data, files);
      await cp(join(data, split), other, { recursive: true });
      await writeFiles(data, copies);
      const length = ['--batch-size', '8', '--shards', '2', '--steps', '300'];
      const { directory } = await trainHere(t, {
        args: ['--data', data, ...flags, ...length, '--evaluate-every', '0'],
      });
      const own = JSON.parse(await readFile(join(directory, 'evaluations.jsonl'), 'utf8'));
      assert.equal(own.samples, heldOut.length);

      for (const [to, ...more] of [['own'], ['other', '--data', other]]) {
        await command(t, 'evaluate', directory, '--to', join(folder, to!), ...more);
        const text = await readFile(join(folder, to!, 'evaluation.json'), 'utf8');
        const [{ samples: count, metrics }] = JSON.parse(text).evaluations;
        assert.deepEqual([count, metrics], [own.samples, own.metrics], to);
      }

      await command(t, 'predict', directory, '--data', other, '--to', join(folder, 'answers.csv'));
      const answers = answersIn(await readFile(join(folder, 'answers.csv'), 'utf8'));
      const right = heldOut.filter(({ shade }, at) => shade === answers[at]).length;
      assert.ok(right > 12 && right < heldOut.length && new Set(answers).size > 1, answers.join());
      assert.ok(Math.abs(right / heldOut.length - own.metrics.accuracy) < 1e-6);

      const predictor = await loadPredictor(await loadTensorFlow({ backend: 'wasm' }), directory);
      t.after(() => predictor.dispose());
      const served = (await predictor.predict(samples)).map(({ prediction }) => prediction);
      assert.deepEqual(served, answers);

      await t.test('and its export', { skip: noRuntime }, async () => {
        const to = join(folder, 'onnx');
        await command(t, 'export', directory, '--format', 'onnx', '--to', to);
        const paths = inputs.map((each) => join(data, each));
        assert.deepEqual(
          answersIn(await outputOf(python, join(to, 'predict.py'), ...paths)),
          answers,
        );
      });
    });
});
