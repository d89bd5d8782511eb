/** `coordinator evaluate` computes the evaluations of a recipe, on held-out data or on `--data`. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { cp, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { sequence, uniform } from '@lockstep/shared';
import { evaluate } from '../../packages/coordinator/src/commands/evaluating/evaluate.ts';
import { writeFiles } from '../../packages/data/src/testing.ts';
import { longOnly } from '../support/form.ts';
import { root, start, temporaryDirectory } from '../support/harness.ts';
import { trainHere } from '../support/here.ts';
import { png, writeRecipeData } from '../support/recipe-data.ts';

interface Scored {
  readonly evaluation: string;
  readonly samples: number;
  readonly metrics: Readonly<Record<string, number>>;
}

async function scoresOf(t: TestContext, runDir: string, ...flags: string[]): Promise<Scored[]> {
  const to = await temporaryDirectory(t);
  await evaluate([runDir, '--to', to, '--backend', 'jit', '--log-level', 'error', ...flags]);
  const text = await readFile(join(to, 'evaluation.json'), 'utf8');
  return (JSON.parse(text) as { evaluations: Scored[] }).evaluations;
}

/** A recipe without names or lists of inputs. Its metric is the mean index of a field's classes. */
const recipeOn = (field: string, more = ''): string => `export default ({ data }) => ({
  batchSize: 4, epochs: 1, data: { ${field}: data.${field} }, ${more}
  networks: { line: (tf) => tf.sequential({ layers: [tf.layers.dense({ units: 1, inputShape: [1] })] }) },
  phases: [{ loss: ({ networks, ${field} }) => networks.line(${field}.toFloat().expandDims(1)).square() }],
  evaluations: [{ metrics: ({ ${field} }) => ({ index: ${field} }) }],
  optimizers: { line: { kind: 'sgd', learningRate: 0.01 } },
});`;

async function trainOnTowns(t: TestContext, ...flags: string[]) {
  const folder = await temporaryDirectory(t);
  const rows = Array.from(
    { length: 30 },
    (_, row) => `${['Bonn', 'Oslo', 'Rome'][row % 3]},${row}.5`,
  );
  await writeFiles(folder, {
    'recipe.mjs': recipeOn('town'),
    'towns.csv': ['town,area', ...rows].join('\n'),
    'later.csv': 'area,town\n1.5,Rome\n2.5,Rome\n3.5,Oslo\n4.5,Rome\n',
  });
  const data = ['--recipe', join(folder, 'recipe.mjs'), '--data', join(folder, 'towns.csv')];
  const run = await trainHere(t, { args: [...data, '--steps', '2', ...flags] });
  return { folder, run };
}

describe('evaluate, for the evaluations of a recipe', () => {
  test("reads another table with the run's categories, also if its own is gone", async (t) => {
    const { folder, run } = await trainOnTowns(t, '--hold-out', '0.2');
    const [own, later] = [join(folder, 'towns.csv'), join(folder, 'later.csv')];
    const replace = () => writeFiles(folder, { 'towns.csv': 'town,area\nOslo,1.5\nRome,2.5\n' });
    for (const change of [async () => {}, replace, () => rm(own)]) {
      await change();
      const [scored] = await scoresOf(t, run.directory, '--data', later);
      assert.deepEqual([scored!.samples, scored!.metrics], [4, { index: 1.75 }]);
    }
  });

  test('scores another table of pixels, though its own holds a test split', async (t) => {
    const folder = await temporaryDirectory(t);
    const pixels = Array.from({ length: 64 }, (_, at) => at);
    const rows = (count: number, label: string, usage: string) =>
      Array<string>(count).fill(`${label},${pixels.join(' ')}${usage}`);
    const packed = (usage: string, ...parts: string[][]) =>
      [`emotion,pixels${usage}`, ...parts.flat()].join('\n');
    const others = {
      'both.csv': packed(',Usage', rows(5, 'calm', ',Training'), rows(3, 'sad', ',PublicTest')),
      'tests.csv': packed(',Usage', rows(2, 'sad', ',PublicTest'), rows(1, 'sad', ',PrivateTest')),
      'plain.csv': packed('', rows(3, 'sad', '')),
      'columns.csv': [
        ['label', ...pixels.map((at) => `pixel${at}`)].join(),
        ...rows(3, 'sad', '').map((row) => row.replaceAll(' ', ',')),
      ].join('\n'),
    };
    const training = ['calm', 'glad', 'sad'].map((label) => rows(4, label, ',Training'));
    const own = join(folder, 'faces.csv');
    await writeFiles(folder, {
      ...others,
      // For a recipe without images, a cell of pixels is a column like any other.
      'recipe.mjs': recipeOn('label', 'real: { shape: [8, 8, 1], range: [0, 1] },'),
      'faces.csv': packed(',Usage', ...training, rows(6, 'glad', ',PublicTest')),
    });
    const args = ['--recipe', join(folder, 'recipe.mjs'), '--data', own, '--steps', '2'];
    const { directory } = await trainHere(t, { args });
    const score = async (...flags: string[]) => {
      const [scored] = await scoresOf(t, directory, ...flags);
      return [scored!.samples, scored!.metrics['index']];
    };
    assert.deepEqual(await score(), [6, 1]);
    for (const name of Object.keys(others))
      assert.deepEqual(await score('--data', join(folder, name)), [3, 2], name);
    await rm(own);
    assert.deepEqual(await score('--data', join(folder, 'both.csv')), [3, 2]);
  });

  test("repeats the run's own scores, also if its data has moved", async (t) => {
    const { folder, run } = await trainOnTowns(t, '--hold-out', '0.2', '--evaluate-every', '0');
    const line = await readFile(join(run.directory, 'evaluations.jsonl'), 'utf8');
    await cp(join(folder, 'towns.csv'), join(folder, 'moved.csv'));
    await rm(join(folder, 'towns.csv'));
    const [scored] = await scoresOf(t, run.directory, '--data', join(folder, 'moved.csv'));
    assert.deepEqual([scored!.samples, scored!.metrics], [6, (JSON.parse(line) as Scored).metrics]);
  });

  test('scores every batch of a folder of images, which a thread reads', async (t) => {
    const folder = await temporaryDirectory(t);
    // Batches have 4 images. Folders are sorted by class, so each batch has another mean.
    const sets = {
      'pets/train': { cat: 2, dog: 2, eel: 2 },
      'pets/test': { cat: 4, dog: 4, eel: 2 },
      whole: { cat: 4, eel: 4 },
      oneMore: { cat: 4, eel: 1 },
      short: { dog: 1, eel: 1 },
    };
    const images = Object.entries(sets).flatMap(([set, counts]) =>
      Object.entries(counts).flatMap(([name, length]) =>
        Array.from({ length }, (_, index) => `${set}/${name}/${index}.png`),
      ),
    );
    await writeFiles(folder, {
      'recipe.mjs': recipeOn('label'),
      ...Object.fromEntries(images.map((name, index) => [name, png(16 + index)])),
    });
    const data = ['--recipe', join(folder, 'recipe.mjs'), '--data', join(folder, 'pets')];
    const { directory } = await trainHere(t, {
      args: [...data, '--steps', '2', '--evaluate-every', '0'],
    });
    const score = async (...flags: string[]) => {
      const [scored] = await scoresOf(t, directory, ...flags);
      return [scored!.samples, scored!.metrics['index']];
    };
    const own = JSON.parse(await readFile(join(directory, 'evaluations.jsonl'), 'utf8')) as Scored;
    assert.deepEqual([own.samples, own.metrics['index']], [10, 0.8]);
    assert.deepEqual(await score(), [10, 0.8]);
    assert.deepEqual(await score('--data', join(folder, 'whole')), [8, 1]);
    assert.deepEqual(await score('--data', join(folder, 'oneMore')), [5, 0.4]);
    assert.deepEqual(await score('--data', join(folder, 'short')), [2, 1.5]);
  });

  /** Trains on cats and dogs. `others`: the further images, by their folders. */
  async function trainOnPets(t: TestContext, others: Record<string, readonly number[]>) {
    const folder = await temporaryDirectory(t);
    const sets = { 'pets/train/cat': [16, 17, 18], 'pets/train/dog': [19, 20, 21], ...others };
    const images = Object.entries(sets).flatMap(([name, sides]) =>
      sides.map((side, index) => [`${name}/${index}.png`, png(side)]),
    );
    // Its loss is 1 for a known class, and 0 for the one-hot row of another.
    const metrics = `({ tf, label }) => ({
      loss: tf.oneHot(label, 2).sum(1).toFloat(), accuracy: label.equal(0).toFloat(), index: label })`;
    const recipe = recipeOn('label').replace('({ label }) => ({ index: label })', metrics);
    await writeFiles(folder, { 'recipe.mjs': recipe, ...Object.fromEntries(images) });
    const data = ['--recipe', join(folder, 'recipe.mjs'), '--data', join(folder, 'pets')];
    const { directory } = await trainHere(t, {
      args: [...data, '--steps', '2', '--evaluate-every', '0'],
    });
    const score = async (name: string, ...flags: string[]): Promise<Scored> =>
      (await scoresOf(t, directory, '--data', join(folder, name), ...flags))[0]!;
    return { directory, score };
  }

  test('counts a class that the model lacks as wrong, and lets it lower no loss', async (t) => {
    const { directory, score } = await trainOnPets(t, {
      'pets/test/ant': [30, 31, 32, 33, 34],
      'pets/test/cat': [35, 36, 37],
      'later/ant': [40, 41, 42, 43, 44],
      'later/cat': [45, 46, 47],
    });
    const own = JSON.parse(await readFile(join(directory, 'evaluations.jsonl'), 'utf8')) as Scored;
    for (const { samples, metrics } of [
      own,
      ...(await scoresOf(t, directory)),
      await score('later'),
    ])
      assert.deepEqual([samples, metrics['loss'], metrics['accuracy']], [8, 1, 3 / 8]);
  });

  test('takes no missing feature for a class that the model lacks, after --init-from', async (t) => {
    const folder = await temporaryDirectory(t);
    // The town tells the answer. Where it is unknown, half of all guesses are right.
    const table = (length: number, ...rows: string[]): string =>
      ['town,answer', ...Array.from({ length }, (_, row) => rows[row % rows.length])].join('\n');
    await writeFiles(folder, {
      'first/train.csv': table(40, 'Oslo,yes', 'Rome,no'),
      'first/test.csv': table(4, 'Oslo,yes', 'Rome,no'),
      'second/train.csv': table(60, 'Bonn,no', 'Oslo,yes', 'Rome,no'),
      'second/test.csv': table(6, 'Oslo,no', 'Rome,yes', ',yes', ',no', 'Lima,yes', 'Lima,no'),
    });
    const train = (data: string, ...flags: string[]) => {
      const own = ['--recipe', 'numbers', '--data', join(folder, data), '--target', 'answer'];
      return trainHere(t, { args: [...own, '--steps', '60', ...flags] });
    };
    const { directory } = await train('second', '--init-from', (await train('first')).directory);
    const [scored] = await scoresOf(t, directory);
    assert.equal(scored!.metrics['accuracy']!.toFixed(3), '0.333');
  });

  test('leaves out copies of training images, and scores a random part with --count', async (t) => {
    const sides = Array.from({ length: 64 }, (_, index) => 22 + (index % 4));
    const { score } = await trainOnPets(t, {
      'pets/test/cat': [30],
      'mixed/cat': [17, 30, 16],
      'mixed/dog': [31, 21],
      'copied/dog': [16, 19],
      'many/cat': sides,
      'many/dog': sides,
    });
    const mixed = await score('mixed');
    assert.deepEqual([mixed.samples, mixed.metrics['index']], [2, 0.5]);
    await assert.rejects(score('copied'), /only copies of files that the run has trained on/);
    const part = await score('many', '--count', '64');
    assert.equal(part.samples, 64);
    assert.ok(Math.abs(part.metrics['index']! - 0.5) < 0.2, 'both classes');
    assert.deepEqual(await score('many', '--count', '64'), part);
  });

  test('says that a recipe without evaluations scores no other data', async (t) => {
    const { folder } = await trainOnTowns(t);
    await writeFiles(folder, { 'plain.mjs': recipeOn('town').replace(/^ *evaluations:.*$/m, '') });
    const data = ['--recipe', join(folder, 'plain.mjs'), '--data', join(folder, 'towns.csv')];
    const { directory } = await trainHere(t, { args: [...data, '--steps', '2'] });
    await writeFiles(folder, {
      'more.csv': `${await readFile(join(folder, 'towns.csv'), 'utf8')}\nOslo,7.5`,
    });
    await assert.rejects(
      scoresOf(t, directory, '--data', join(folder, 'more.csv')),
      /has no evaluations/,
    );
  });

  test('says what to do without a test split, or with data of another kind', async (t) => {
    const { run } = await trainOnTowns(t);
    await assert.rejects(scoresOf(t, run.directory), /no test split .* Give --data other samples/);
    await assert.rejects(
      scoresOf(t, run.directory, '--data', join(root, 'examples/points.npy')),
      /points\.npy is read as arrays, and the data of the run as table/,
    );
    await assert.rejects(scoresOf(t, run.directory, '--features', 'none'), /--features is not for/);
  });

  test(
    'keeps the classes of the run for a folder that lacks one',
    { skip: longOnly },
    async (t) => {
      const { folder } = await writeRecipeData(t);
      const images = (set: string, classes: readonly string[]) =>
        classes.flatMap((name) => [0, 1].map((index) => [`${set}/${name}/${index}.png`, png(16)]));
      await writeFiles(folder, {
        'recipe.mjs': recipeOn('label'),
        ...Object.fromEntries(images('pets', ['cat', 'dog', 'eel'])),
        ...Object.fromEntries(images('later', ['dog', 'eel'])),
      });
      const { directory } = await trainHere(t, {
        args: [
          '--recipe',
          join(folder, 'recipe.mjs'),
          '--data',
          join(folder, 'pets'),
          '--steps',
          '2',
        ],
      });
      const [scored] = await scoresOf(t, directory, '--data', join(folder, 'later'));
      assert.deepEqual([scored!.samples, scored!.metrics], [4, { index: 1.5 }]);
    },
  );
});

describe('examples/forecast.mjs', () => {
  /** Trains on a series of 600 values, and returns its error as a share of the last value's. */
  async function forecast(t: TestContext, valueAt: (step: number, noise: number) => number) {
    const folder = await temporaryDirectory(t);
    const bits = sequence(1, 0, 0, 0);
    const values = Array.from({ length: 600 }, (_, step) => valueAt(step, uniform(bits) - 0.5));
    await writeFiles(folder, { 'series.csv': ['level', ...values].join('\n') });
    const windows = [join(root, 'examples/windows.mjs'), 'series.csv', 'level', 'series', '8', '2'];
    execFileSync(process.execPath, windows, { cwd: folder });
    const { directory } = await trainHere(t, {
      args: ['--recipe', join(root, 'examples/forecast.mjs'), '--data', join(folder, 'series')],
    });
    const [{ metrics }] = (await scoresOf(t, directory)) as [Scored];
    return { folder, directory, share: metrics['error']! / metrics['baseline_error']! };
  }

  test(
    'beats the last value on seasons, and gives the next ones',
    { skip: longOnly },
    async (t) => {
      const { folder, directory, share } = await forecast(
        t,
        (step, noise) => 10 * (step % 4) + noise,
      );
      assert.ok(share < 0.2, String(share));
      const [next, answers] = [join(folder, 'series-next.csv'), join(folder, 'answers.csv')];
      const predicting = start(t, 'coordinator', [
        'predict',
        directory,
        '--data',
        next,
        '--to',
        answers,
      ]);
      assert.equal((await predicting.exited).code, 0);
      const rows = (await readFile(answers, 'utf8')).trim().split('\n').slice(1);
      const tens = rows.map((row) => Math.abs(Math.round(Number(row.split(',').at(-1)) / 10)));
      assert.deepEqual(tens, [0, 1]);
    },
  );

  test('does not beat the last value on a random walk', { skip: longOnly }, async (t) => {
    let level = 100;
    const { share } = await forecast(t, (_, noise) => (level += noise));
    assert.ok(share > 0.95, String(share));
  });
});
