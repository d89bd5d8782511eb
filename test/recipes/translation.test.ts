/** Image-to-image translation, from folders of pairs to the files of `coordinator predict`. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { cp, readdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { loadPredictor } from '@lockstep/coordinator';
import { encodeJpeg, readImageFile, toPixels } from '@lockstep/data';
import { imageScores, type Recipe, withAugmentation } from '@lockstep/shared';
import { evaluate } from '../../packages/coordinator/src/commands/evaluating/evaluate.ts';
import { predict } from '../../packages/coordinator/src/commands/predicting/predict.ts';
import { sample } from '../../packages/coordinator/src/commands/sampling/sample.ts';
import { writeFiles } from '../../packages/data/src/testing.ts';
import { compareImages } from '../../packages/outputs/src/scores/compare-images.ts';
import { trainBare, trainHere } from '../support/here.ts';
import {
  evaluateImages,
  levelsApart,
  predictImages,
  readPng,
  tinyTranslation,
  waves,
  writeImagePairs,
} from '../support/image-pairs.ts';
import { randomPixels, wasm } from '../support/numerics.ts';

// Each call of a command listens for signals.
process.setMaxListeners(20);

const quiet = ['--backend', 'jit', '--log-level', 'error'];

describe('pix2pix', () => {
  test('trains on halves, and translates files at their own size', async (t) => {
    const folder = await writeImagePairs(t);
    const args = ['--recipe', 'pix2pix', '--data', join(folder, 'halves'), ...tinyTranslation];
    const { directory, output } = await trainHere(t, { args });

    await t.test('previews whole held-out inputs, outputs and targets', async () => {
      const { width, height } = await readPng(directory, 'grids/step-000006.png');
      assert.deepEqual([width, height], [2 * 66 + 2, 3 * 66 + 2]);
      assert.match(output(), /psnr .* inputPsnr /);
      const { about } = JSON.parse(await readFile(join(directory, 'config.json'), 'utf8'));
      assert.deepEqual(about.rows, ['input A', 'output B', 'target B']);
    });
    await t.test('keeps names, folders, formats and odd sizes', async () => {
      const jpeg = await encodeJpeg(await readImageFile(join(folder, 'new/odd.png')));
      await writeFiles(folder, {
        'new/photo.JPG': jpeg,
        'new/grey.pgm': 'P2 1 1 255 9\n',
        'new/bad.png': 'x',
      });
      const to = join(folder, 'results');
      // The exit code tells of the image that is left out.
      assert.equal(
        await predict([directory, '--data', join(folder, 'new'), '--to', to, ...quiet]),
        4,
      );
      await rm(join(folder, 'new/bad.png'));
      assert.deepEqual((await readdir(to)).toSorted(), [
        '.lockstep-results.jsonl',
        'album',
        'grey.png',
        'odd.png',
        'photo.JPG',
      ]);
      assert.ok(
        levelsApart(await readPng(to, 'odd.png'), await readPng(folder, 'new/odd.png')) > 10,
      );
      assert.equal((await readPng(to, 'album/tiny.png')).height, 5);
      assert.equal((await readImageFile(join(to, 'photo.JPG'))).width, 45);
    });
    await t.test('replaces its own results, but no targets', async () => {
      const to = await predictImages(t, directory, join(folder, 'new'));
      await predictImages(t, directory, join(folder, 'new'), '--to', to);
      const targets = join(folder, 'domains/testB');
      await assert.rejects(
        predictImages(t, directory, join(folder, 'domains/testA'), '--to', targets),
        /would overwrite .*4\.png, which Lockstep has no record of writing, and 1 more/,
      );
      assert.deepEqual(await readdir(targets), ['4.png', '5.png']);
    });
    await t.test('computes only the results that are missing or out of date', async () => {
      const data = join(folder, 'domains/trainA');
      const to = await predictImages(t, directory, data);
      const stamps = () =>
        Promise.all([0, 1, 2].map(async (n) => (await stat(join(to, `${n}.png`))).ctimeMs));
      const before = await stamps();
      await rm(join(to, '1.png'));
      await writeFile(join(data, '2.png'), waves(9, 32, 32));
      await predictImages(t, directory, data, '--to', to);
      assert.deepEqual(
        (await stamps()).map((stamp, n) => stamp === before[n]),
        [true, false, false],
      );
      await predictImages(t, directory, data, '--to', to, '--half', 'left');
      assert.equal((await readPng(to, '0.png')).width, 16);
    });
    await t.test('reads an archive, and writes one file or another format', async () => {
      execFileSync('tar', ['czf', 'new.tar.gz', 'new'], { cwd: folder });
      const to = await predictImages(t, directory, join(folder, 'new.tar.gz'), '--format', 'png');
      assert.equal((await readPng(to, 'new/photo.png')).width, 45);
      await predictImages(t, directory, join(folder, 'new/odd.png'), '--to', join(to, 'one.jpg'));
      assert.equal((await readFile(join(to, 'one.jpg'))).readUInt16BE(), 0xffd8);
    });
    await t.test('scores the same pairs alike in another layout', async () => {
      const own = await evaluateImages(t, directory);
      for (const other of ['halves/test', 'domains'])
        assert.deepEqual(await evaluateImages(t, directory, '--data', join(folder, other)), own);
    });
    await t.test("translates the input half of files like the run's own", async () => {
      await writeFile(join(folder, 'left.png'), waves(4, 32, 32));
      await cp(join(folder, 'halves/test'), join(folder, 'copy'), { recursive: true });
      const ofPair = await predictImages(t, directory, join(folder, 'copy'));
      const ofHalf = await predictImages(t, directory, join(folder, 'left.png'));
      assert.equal(
        levelsApart(await readPng(ofPair, '4.png'), await readPng(ofHalf, 'left.png')),
        0,
      );
    });
    await t.test('gives loadPredictor the pixels of coordinator predict', async () => {
      const path = join(folder, 'new/odd.png');
      const predictor = await loadPredictor((await wasm()).tf, directory);
      const [prediction] = await predictor.predict([path]);
      await predictor.dispose();
      const { data } = await readPng(await predictImages(t, directory, path), 'odd.png');
      assert.deepEqual(
        [...prediction!.image!.pixels],
        [...data].filter((_, at) => at % 4 !== 3),
      );
    });
    await t.test('scores whole test images beside the unchanged input', async () => {
      assert.equal(
        await evaluate(['--run-dir', directory, '--to', join(folder, 'scores'), ...quiet]),
        0,
      );
      const { count, scores } = JSON.parse(
        await readFile(join(folder, 'scores/evaluation.json'), 'utf8'),
      );
      assert.equal(count, 2);
      assert.ok(scores.predict.output.mae < scores.predict.input.mae);
      assert.ok(scores.predict.output.psnr > scores.predict.input.psnr);
    });
    await t.test('takes no earlier results for inputs, unless they are the data', async () => {
      const photos = join(folder, 'photos');
      await cp(join(folder, 'new/odd.png'), join(photos, 'deep/odd.png'));
      const translated = async (data: string, to: string): Promise<string[]> => {
        await predict([
          directory,
          '--data',
          join(photos, data),
          '--to',
          join(photos, to),
          ...quiet,
        ]);
        const names = await readdir(join(photos, to), { recursive: true });
        return names.filter((name) => name.endsWith('.png'));
      };
      for (const [data, to] of [
        ['', 'first'],
        ['', 'second'],
        ['first', 'first/again'],
        ['first', 'third'],
      ])
        assert.deepEqual(await translated(data!, to!), [join('deep', 'odd.png')], to);
    });
    await t.test('keeps the scores of each input, and advises --to if it cannot', async (t) => {
      const places = ['indoor/set', 'outdoor/set'].map((name) => join(folder, name));
      for (const place of places)
        for (const side of ['A', 'B'])
          await cp(join(folder, 'new/odd.png'), join(place, side, '0.png'));
      for (const place of [...places, places[1]!])
        await evaluate([directory, '--data', place, ...quiet]);
      assert.match(
        (await readdir(join(directory, 'evaluation'))).toSorted().join(),
        /^[^,]*-set,[^,]*-set-2$/,
      );
      // Scores without a record stay as they are.
      const folders = async () => (await readdir(join(directory, 'evaluation'))).toSorted();
      await rm(join(directory, 'evaluation', (await folders())[0]!, '.lockstep-results.jsonl'));
      await evaluate([directory, '--data', places[0]!, ...quiet]);
      assert.match((await folders()).join(), /-set,[^,]*-set-2,[^,]*-set-3$/);

      // A folder with the name of the file that is written first.
      await writeFiles(folder, { 'blocked/.tmp-evaluation.json/file': '' });
      const { mock } = t.mock.method(
        process.stdout,
        'write',
        process.stdout.write.bind(process.stdout),
      );
      await assert.rejects(
        evaluate([directory, '--to', join(folder, 'blocked'), '--backend', 'jit']),
        /scores cannot be saved in \S+blocked .* with --to/,
      );
      assert.match(mock.calls.map((call) => String(call.arguments[0])).join(), /PSNR/);
    });
    await t.test('refuses to overwrite its inputs, --reverse and sample', async () => {
      const data = join(folder, 'new');
      await assert.rejects(predictImages(t, directory, data, '--to', data), /would overwrite/);
      const file = join(data, 'odd.png');
      await assert.rejects(predictImages(t, directory, data, '--to', file), /Give --to a folder/);
      await assert.rejects(predictImages(t, directory, data, '--reverse'), /no predict\.reverse/);
      await assert.rejects(
        sample(['--run-dir', directory, ...quiet]),
        /predict --run-dir .* --to FOLDER/,
      );
    });
  });
});

describe('coordinator evaluate for pairs', () => {
  test('has the scores of the files of predict, under --picture-size', async (t) => {
    const folder = await writeImagePairs(t);
    const data = join(folder, 'larger');
    const args = ['--recipe', 'pix2pix', '--data', data, '--picture-size', '20x18'];
    const { directory } = await trainBare(t, { args: [...args, ...tinyTranslation] });
    const scores = await evaluateImages(t, directory);
    const to = await predictImages(t, directory, join(data, 'test/low'));
    let psnr = 0;
    for (const name of ['4.png', '5.png']) {
      const size = { width: 40, height: 36, isCropped: false };
      const target = toPixels(await readImageFile(join(data, 'test/high', name)), 3, { size });
      psnr += compareImages(toPixels(await readImageFile(join(to, name)), 3), target).psnr / 2;
    }
    assert.equal(psnr, scores.output.psnr);
    const whole = await predictImages(t, directory, join(folder, 'new'), '--size', 'own');
    assert.equal((await readPng(whole, 'odd.png')).width, 90);

    await rename(join(data, 'test'), join(folder, 'other'));
    await rm(data, { recursive: true });
    assert.deepEqual(await evaluateImages(t, directory, '--data', join(folder, 'other')), scores);
  });

  test('scores only the held-out share of moved data', async (t) => {
    const folder = await writeImagePairs(t);
    const [data, moved] = [join(folder, 'larger/train'), join(folder, 'moved')];
    const args = ['--recipe', 'pix2pix', '--data', data, '--hold-out', '0.25'];
    const { directory } = await trainBare(t, { args: [...args, ...tinyTranslation] });
    await cp(data, moved, { recursive: true });
    assert.equal((await evaluateImages(t, directory, '--data', moved)).count, 1);
    await rm(join(data, 'low/0.png'));
    await assert.rejects(evaluateImages(t, directory), /no longer holds the run's data/);
  });
});

/** A recipe of fixed size whose metric `apart` is how far the augmented B is from the negative of A. */
const fixedRecipe = (augment: object): string => `
  const image = { shape: [8, 8, 3], range: [-1, 1], augment: ${JSON.stringify(augment)} };
  export default {
    name: 'mine', batchSize: 4, epochs: 1, inputs: {},
    data: { A: image, B: image },
    networks: { net: (tf) => tf.sequential({ layers: [tf.layers.conv2d({ name: 'out', filters: 3, kernelSize: 1, inputShape: [8, 8, 3] })] }) },
    phases: [{ name: 'fit', updates: 'net', inputs: ['A', 'B'], loss: ({ tf, networks, A, B }) => ({
      loss: tf.mean(tf.abs(networks.net(A))),
      metrics: { apart: tf.mean(tf.abs(tf.add(A, B))) },
    }) }],
    optimizers: { net: { kind: 'adam', learningRate: 1e-3 } },
    predict: { inputs: ['A'], target: 'B', output: ({ networks, A }) => networks.net(A) },
  };`;

describe("a user's recipe with two image fields", () => {
  const moves = { flip: true, shift: 0.3 };
  const cases = [
    ['flips and shifts input and target alike', fixedRecipe(moves), true],
    ['augments apart with isIndependent', fixedRecipe({ ...moves, isIndependent: true }), false],
  ] as const;
  for (const [title, recipe, isAligned] of cases)
    test(title, async (t) => {
      const folder = await writeImagePairs(t);
      await writeFile(join(folder, 'mine.mjs'), recipe);
      const args = ['--recipe', join(folder, 'mine.mjs'), '--data', join(folder, 'halves')];
      const { directory } = await trainBare(t, {
        args: [...args, '--steps', '3', '--shards', '1'],
      });
      const lines = (await readFile(join(directory, 'losses.jsonl'), 'utf8')).trim().split('\n');
      const apart = Math.max(...lines.map((line) => JSON.parse(line).metrics.apart));
      assert.equal(apart < 0.02, isAligned, `${apart}`);
      if (!isAligned) return;
      const scaled = await readPng(
        await predictImages(t, directory, join(folder, 'new')),
        'odd.png',
      );
      assert.deepEqual([scaled.width, scaled.height], [8, 8]);
    });
});

describe('withAugmentation', () => {
  test('shifts a larger target exactly as far as its input', async () => {
    const { tf } = await wasm();
    const fieldOf = (side: number) => ({
      shape: [side, side, 1],
      range: [0, 1],
      augment: { flip: true, shift: 0.3 },
    });
    const loss = ({ A, B }: Record<string, never>) => ({
      loss: tf.max(tf.abs(tf.sub(tf.avgPool(B!, 4, 4, 'valid'), A!))),
    });
    const recipe = {
      data: { A: fieldOf(8), B: fieldOf(32) },
      phases: [{ inputs: ['A', 'B'], loss }],
    };
    const { phases } = withAugmentation(recipe as unknown as Recipe);
    const apart = tf.tidy(() => {
      const random = (shape: number[]) =>
        tf.div(tf.tensor([...randomPixels(shape.reduce((a, b) => a * b))], shape), 256);
      const A = random([16, 8, 8, 1]);
      const B = tf.image.resizeNearestNeighbor(A as never, [32, 32]);
      return phases[0]!
        .loss({ tf, A, B, 'augment A': random([16, 7]) } as never)
        .loss.dataSync()[0]!;
    });
    assert.ok(apart < 1e-5, `${apart}`);
  });
});

describe('imageScores', () => {
  test('agrees with the scores of coordinator evaluate', async () => {
    const { tf } = await wasm();
    const target = { width: 14, height: 12, channels: 3, pixels: randomPixels(12 * 14 * 3) };
    const output = { ...target, pixels: target.pixels.map((level, at) => level / 2 + (at % 50)) };
    const scores = tf.tidy(() => {
      const [given, wanted] = [output, target].map(({ pixels }) =>
        tf.tensor(Float32Array.from(pixels), [1, 12, 14, 3]),
      );
      return imageScores(tf, { input: wanted!, output: given!, target: wanted! }, [0, 255]);
    });
    const expected = {
      ...compareImages(output, target),
      inputMae: 0,
      inputPsnr: 100,
      inputSsim: 1,
    };
    for (const [name, value] of Object.entries(expected))
      assert.ok(Math.abs(scores[name]!.dataSync()[0]! - value) < 1e-3, name);
    tf.dispose(scores);
  });
});
