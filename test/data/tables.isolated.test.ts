/**
 * From a table or images to answers for new ones: what evaluations report, `coordinator predict`,
 * and `loadPredictor`.
 */
import assert from 'node:assert/strict';
import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { loadPredictor } from '@lockstep/coordinator';
import * as tf from '@tensorflow/tfjs';
import { PNG } from 'pngjs';
import { writeFiles } from '../../packages/data/src/testing.ts';
import { refusal, root, start, startRun, temporaryDirectory } from '../support/harness.ts';
import { trainBare, trainHere } from '../support/here.ts';

tf.enableProdMode();

const close = (found: unknown, wanted: number): void =>
  assert.ok(
    Math.abs(Number(found) - wanted) <= 1e-4 * Math.abs(wanted),
    `${String(found)} is not ${wanted}`,
  );
const mean = (values: readonly (number | boolean)[]): number =>
  values.reduce<number>((sum, value) => sum + Number(value), 0) / values.length;
const csvOf = (rows: readonly object[]): string =>
  [Object.keys(rows[0]!), ...rows.map(Object.values)].map((row) => `${row.join()}\n`).join('');

/**
 * Trees with a rare class. A column has a reserved name, one has a single word, and some values are
 * missing.
 */
const trees = (first: number, count: number) =>
  Array.from({ length: count }, (_, index) => {
    const row = first + index;
    const length = ((row * 37) % 101) / 10;
    const planted = row % 9 === 0 ? '' : `2020-03-${10 + (row % 20)}`;
    return {
      Id: row,
      step: length,
      planted,
      soil: row % 2 ? 'clay' : '',
      kind: length > 9.3 ? 7 : length > 3 ? 3 : 5,
      height: 100 + 3 * length,
    };
  });

describe('training on tables', () => {
  for (const target of ['kind', 'height'] as const)
    test(`the evaluation for the ${target} matches predictions on the test split`, async (t) => {
      const scratch = await temporaryDirectory(t);
      const training = trees(1, 150);
      const heldOut = trees(151, 50);
      // A class that the model has never seen is a wrong answer.
      heldOut[0]!.kind = 9;
      await writeFiles(scratch, {
        'data/train.csv': csvOf(training),
        'data/test.csv': csvOf(heldOut),
      });
      const args = [
        '--recipe',
        'numbers',
        '--data',
        join(scratch, 'data'),
        '--target',
        target,
        '--shards',
        '2',
      ];
      const run = await trainBare(t, { args: [...args, '--steps', '12', '--evaluate-every', '0'] });
      const metrics = (await run.evaluations())[0]!['metrics'] as Record<string, number>;
      await rm(join(scratch, 'data'), { recursive: true });

      const predictor = await loadPredictor(tf, run.directory);
      const tensors = tf.memory().numTensors;
      const answers = await predictor.predict(heldOut);
      assert.equal(tf.memory().numTensors, tensors);
      await assert.rejects(
        predictor.predict([{ step: 1 }]),
        /index 0 lacks columns that the model reads: 'planted', 'soil'/,
      );
      await predictor.dispose();
      if (target === 'height') {
        const meanHeight = mean(training.map(({ height }) => height));
        close(
          metrics['error'],
          mean(
            heldOut.map(({ height }, row) => Math.abs(height - Number(answers[row]!.prediction))),
          ),
        );
        return close(
          metrics['baseline_error'],
          mean(heldOut.map(({ height }) => Math.abs(height - meanHeight))),
        );
      }
      const areRight = heldOut.map(({ kind }, row) => String(kind) === answers[row]!.prediction);
      close(metrics['accuracy'], mean(areRight));
      close(metrics['baseline_accuracy'], mean(heldOut.map(({ kind }) => kind === 3)));
      close(
        metrics['balanced_accuracy'],
        mean(
          [3, 5, 7].map((kind) => mean(areRight.filter((_, row) => heldOut[row]!.kind === kind))),
        ),
      );
      close(metrics['baseline_balanced_accuracy'], 1 / 3);

      // Columns in another order and letter case, as a spreadsheet saves them in Germany.
      const rows = join(scratch, 'new.csv');
      const to = join(scratch, 'answers.csv');
      await writeFile(rows, 'note;Height;SOIL;planted;step\n=1+1;104,5;sand;;1,5\n');
      const predicting = start(t, 'coordinator', [
        'predict',
        '--run-dir',
        run.directory,
        '--data',
        rows,
        '--to',
        to,
        '--backend',
        'jit',
      ]);
      assert.equal((await predicting.exited).code, 0, predicting.output());
      assert.match(
        predicting.output(),
        /'soil' holds values that the model does not know in 1 of 1 rows, first 'sand' in line 2/,
      );
      const [names, answer] = (await readFile(to, 'utf8'))
        .split('\n')
        .map((line) => line.replaceAll('"', '').split(';'));
      assert.deepEqual(names, [
        'note',
        'Height',
        'SOIL',
        'planted',
        'step',
        'predicted_kind',
        'probability',
      ]);
      const [same] = await (
        await loadPredictor(tf, run.directory)
      ).predict([{ step: 1.5, height: 104.5, soil: null, planted: null }]);
      assert.deepEqual(answer!.slice(0, -1), [
        "'=1+1",
        '104,5',
        'sand',
        '',
        '1,5',
        same!.prediction,
      ]);
      close(answer!.at(-1)!.replace(',', '.'), same!.probability!);
      const overwriting = await refusal(t, 'coordinator', [
        'predict',
        '--run-dir',
        run.directory,
        '--data',
        rows,
        '--to',
        rows,
      ]);
      assert.match(overwriting.output, /would overwrite the data/);
    });

  test('a worker with its own copy of the table gets the target from the run', async (t) => {
    const data = join(await temporaryDirectory(t), 'trees.csv');
    await writeFile(data, csvOf(trees(1, 40)));
    const args = [
      '--recipe',
      'numbers',
      '--data',
      data,
      '--target',
      'kind',
      '--shards',
      '1',
      '--steps',
      '3',
    ];
    const run = await startRun(t, { args });
    start(t, 'worker', ['--connect', await run.endpoint(), '--backend', 'jit', '--data', data]);
    const baseline = await trainBare(t, { args });
    assert.deepEqual(
      (await run.completed()).weightsSha256,
      (await baseline.completed()).weightsSha256,
    );
  });

  test('a classifier predicts a folder of mixed-size images and names unreadable ones', async (t) => {
    const scratch = await temporaryDirectory(t);
    const image = (level: number, side: number): Buffer =>
      PNG.sync.write(
        Object.assign(new PNG({ width: side, height: side }), {
          data: Buffer.alloc(side * side * 4, Uint8Array.of(level, level, level, 255)),
        }),
      );
    await writeFiles(scratch, {
      ...Object.fromEntries(
        [0, 1, 2, 3].flatMap((each) => [
          [`known/dark/${each}.png`, image(each, 12)],
          [`known/light/${each}.png`, image(255 - each, 12)],
        ]),
      ),
      'new/=a.png': image(250, 30),
      'new/broken.png': 'no image',
      'new/more/b.png': image(1, 7),
    });
    const run = await trainBare(t, {
      args: [
        '--recipe',
        'classifier',
        '--data',
        join(scratch, 'known'),
        '--batch-size',
        '8',
        '--shards',
        '1',
        '--steps',
        '20',
      ],
    });
    const predicting = start(t, 'coordinator', [
      'predict',
      '--run-dir',
      run.directory,
      '--data',
      join(scratch, 'new'),
      '--backend',
      'jit',
    ]);
    assert.equal((await predicting.exited).code, 0, predicting.output());
    assert.match(
      predicting.output(),
      /^file,predicted_label,probability\n'=a\.png,light,[\d.]+\nbroken\.png,,\nmore\/b\.png,dark,[\d.]+$/m,
    );
    assert.match(predicting.output(), /WARN .*broken\.png/);
  });

  test('a table run of 0.6.2 predicts new rows', async () => {
    const directory = join(root, 'test/fixtures/stored-runs/table');
    const [answer] = await (
      await loadPredictor(tf, directory)
    ).predict([{ Id: 3, month: 'May 2020', weight: '60 kg', Länge: 2, note: 'b' }]);
    assert.deepEqual([typeof answer!.prediction, answer!.unread], ['number', []]);
  });

  test('a run without evaluations suggests its test split, or else --hold-out', async (t) => {
    const scratch = await temporaryDirectory(t);
    await writeFiles(scratch, {
      'data/train.csv': csvOf(trees(1, 150)),
      'data/test.csv': csvOf(trees(151, 50)),
      'one.csv': csvOf(trees(1, 150)),
    });
    const train = (data: string) =>
      trainHere(t, {
        args: [
          '--recipe',
          'numbers',
          '--data',
          join(scratch, data),
          '--target',
          'kind',
          '--steps',
          '2',
        ],
      });
    assert.match((await train('one.csv')).output(), /train it with --hold-out 0\.1/);
    const run = await train('data');
    const [, advised] = /held-out data: npx --yes=false coordinator (.*) --run-dir/.exec(
      run.output(),
    )!;
    await trainHere(t, { directory: run.directory, args: advised!.split(' ') });
    assert.equal((await run.evaluations())[0]!['samples'], 50);
  });
});
