import assert from 'node:assert/strict';
import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { PNG } from 'pngjs';
import { writeFiles } from '../../packages/data/src/testing.ts';
import { writeTinyResNet } from '../../packages/models/src/families/resnet/testing.ts';
import {
  type Exit,
  eventually,
  refusal,
  root,
  start,
  temporaryDirectory,
} from '../support/harness.ts';
import { cacheIn, trainBare, trainHere } from '../support/here.ts';
import { assertFilesAreListed } from '../support/listed-files.ts';
import { writeImages } from '../support/scenarios.ts';
import { trainedRun, training } from './trained-run.ts';
import { fewDigits } from '../support/few-digits.ts';

const ended: Exit = { code: 0, signal: null };

/** The values in a NumPy `.npy` file, without its header. */
async function valuesOf(path: string): Promise<Buffer> {
  const bytes = await readFile(path);
  assert.equal(bytes.subarray(0, 8).toString('latin1'), '\x93NUMPY\x01\x00');
  return bytes.subarray(10 + bytes.readUInt16LE(8));
}

describe('sampling images', { concurrency: 1 }, () => {
  test('the same seed gives the same images, whatever their count', async (t) => {
    const run = await trainedRun(t);
    const drawn = async (name: string, ...args: string[]): Promise<string> => {
      const to = join(run.directory, name);
      const program = start(t, 'coordinator', [
        'sample',
        '--run-dir',
        run.directory,
        '--to',
        to,
        ...args,
      ]);
      assert.deepEqual(await program.exited, ended, program.output());
      return to;
    };
    const first = await drawn('first');
    const again = await drawn('again', '--count', '128');
    const other = await drawn('other', '--seed', '1');
    const earlier = await drawn('earlier', '--step', '2');
    const values = await valuesOf(join(first, 'samples.npy'));
    assert.equal(values.length, 64 * 784 * 4);
    assert.deepEqual(
      (await valuesOf(join(again, 'samples.npy'))).subarray(0, values.length),
      values,
    );
    assert.notDeepEqual(await valuesOf(join(other, 'samples.npy')), values);
    assert.notDeepEqual(await valuesOf(join(earlier, 'samples.npy')), values);
    assert.deepEqual(
      await readFile(join(first, 'all.png')),
      await readFile(join(run.directory, 'grids/step-000004.png')),
    );
    assert.equal((await readdir(first)).filter((name) => !name.startsWith('.')).length, 64 + 2);
    await writeFile(join(first, 'all.png'), 'retouched');
    const over = start(t, 'coordinator', ['sample', run.directory, '--to', first, '--seed', '1']);
    assert.equal((await over.exited).code, 2);
    assert.match(over.output(), /would overwrite \S+all\.png, which has changed/);
    // Nothing of the run itself has changed.
    assert.deepEqual((await run.summary()).steps, 4);

    const missing = start(t, 'coordinator', ['sample', '--run-dir', run.directory, '--step', '3']);
    assert.deepEqual(await missing.exited, { code: 9, signal: null });
    assert.match(
      missing.output(),
      /There is no checkpoint of step 3: \S+ has these checkpoints: step-000002, step-000004\. --keep/,
    );
  });

  test("scores samples in the features of another run's classifier", async (t) => {
    const run = await trainedRun(t);
    const { steps } = await run.summary();
    const judge = await trainBare(t, {
      args: [...training, ...fewDigits, '--recipe', 'classifier'],
    });
    const { weightsSha256 } = await judge.completed();
    const args = ['--count', '64', '--test', '50', '--classifier', judge.directory];
    const scored = start(t, 'coordinator', ['evaluate', '--run-dir', run.directory, ...args]);
    assert.deepEqual(await scored.exited, ended, scored.output());
    await assertFilesAreListed(run.directory);
    const path = join(run.directory, `evaluation/step-00000${steps}-seed-0`);
    const evaluation = JSON.parse(await readFile(join(path, 'evaluation.json'), 'utf8')) as {
      classifier: object;
      scores: { name: string; value: number }[];
    };
    assert.equal(evaluation.scores.length, 3 + 4 + 10);
    assert.ok(evaluation.scores.every(({ value }) => Number.isFinite(value)));
    const report = await readFile(join(path, 'report.html'), 'utf8');
    assert.match(report, /Goodfellow et al\. 2014[^]*Kynkaanniemi et al\. 2019/);
    assert.match(report, /Interpolations in latent space/);
    assert.doesNotMatch(report, /<script|https?:/);
    assert.deepEqual(evaluation.classifier, {
      runId: (await judge.summary()).runId,
      step: 4,
      weightsSha256,
    });
    const score = (name: string): number =>
      evaluation.scores.find((each) => each.name === name)!.value;
    assert.ok(score('Frechet distance') > 0);
    for (const name of ['Precision', 'Recall']) assert.ok(score(name) >= 0 && score(name) <= 1);
    assert.ok(score('Inception-style score') >= 1 && score('Inception-style score') <= 10);
    const shares = Array.from({ length: 10 }, (_, label) => score(`Class ${label}`));
    assert.ok(Math.abs(shares.reduce((a, b) => a + b) - 1) < 1e-9);

    const refused = start(t, 'coordinator', [
      'evaluate',
      '--run-dir',
      run.directory,
      '--count',
      '64',
      '--classifier',
      run.directory,
    ]);
    assert.deepEqual(await refused.exited, { code: 2, signal: null });
    assert.match(
      refused.output(),
      /--classifier \S+: its recipe 'tiny-gan' has no 'describe' function, which gives the features of an image\. Give the run directory of a trained classifier\./,
    );
    assert.doesNotMatch(refused.output(), /Generating/, 'before any image is drawn');
  });

  test('scores a run without a test split in ResNet features, loaded before sampling', async (t) => {
    const folder = await temporaryDirectory(t);
    const data = join(folder, 'photos');
    const cache = { XDG_CACHE_HOME: folder, HF_HUB_CACHE: folder, HF_HUB_OFFLINE: '1' };
    await writeImages(data);
    const recipe = join(root, 'test/fixtures/any-images.mjs');
    const run = await trainBare(t, {
      args: [...training, '--recipe', recipe, '--data', data, '--picture-size', '8'],
    });
    await run.completed();
    const evaluate = (directory: string, ...more: string[]) =>
      start(
        t,
        'coordinator',
        [
          'evaluate',
          '--run-dir',
          directory,
          '--to',
          join(folder, 'scores'),
          '--count',
          '64',
          ...more,
        ],
        cache,
      );
    const offline = evaluate(run.directory);
    assert.notEqual((await offline.exited).code, 0);
    assert.match(offline.output(), /photos has no test split\. [^]*timm\/resnet18/);
    assert.doesNotMatch(offline.output(), /Generating/);

    const scored = evaluate(
      run.directory,
      '--features',
      await writeTinyResNet(join(folder, 'resnet')),
    );
    assert.deepEqual(await scored.exited, ended, scored.output());
    const { scores, features } = JSON.parse(
      await readFile(join(folder, 'scores/evaluation.json'), 'utf8'),
    );
    const names = ['FID', 'KID', 'Precision', 'Recall'].map((name) => `${name} (ResNet)`);
    assert.deepEqual(
      scores.map(({ name }: { name: string }) => name),
      names,
    );
    assert.ok(scores[0].value > 0 && scores[1].value > 0, 'noise is far from blank images');
    assert.match(features.sha256, /^[0-9a-f]{64}$/);

    const withTestSplit = await trainBare(t, {
      args: [
        ...training,
        '--recipe',
        recipe,
        '--data',
        data,
        '--picture-size',
        '8',
        '--hold-out',
        '0.25',
      ],
    });
    await withTestSplit.completed();
    const without = evaluate(withTestSplit.directory);
    assert.deepEqual(await without.exited, ended, without.output());
    assert.match(
      without.output(),
      /FID, KID, precision and recall are left out[^]*Parzen log-likelihood/,
    );
  });

  test('--from starts from an image, and --mask changes only its white part', async (t) => {
    const folder = await temporaryDirectory(t);
    cacheIn(t, folder);
    const png = (side: number, grey: (column: number) => number): Buffer => {
      const image = new PNG({ width: side, height: side });
      image.data.forEach((_, at) => (image.data[at] = at % 4 === 3 ? 255 : grey((at >> 2) % side)));
      return PNG.sync.write(image);
    };
    const photo = png(16, (column) => 100 + column);
    await writeFiles(folder, {
      'photo.png': photo,
      'right.png': png(48, (column) => (column < 24 ? 0 : 255)),
      'black.png': png(16, () => 0),
      'wide.png': PNG.sync.write(new PNG({ width: 20, height: 16 })),
    });
    await writeImages(join(folder, 'photos'));
    const args = [
      ...training,
      '--recipe',
      'pictures',
      '--data',
      join(folder, 'photos'),
      '--picture-size',
      '16',
      '--set',
      'width=4',
      '--set',
      'drawingSteps=3',
    ];
    const run = await trainBare(t, { args });
    await run.completed();
    assert.match(run.output(), /With only 8 images, --recipe stylegan/);
    const sample = (...more: string[]) =>
      refusal(t, 'coordinator', ['sample', '--run-dir', run.directory, '--count', '2', ...more]);
    const from = ['--from', join(folder, 'photo.png')];

    assert.equal((await sample(...from, '--mask', join(folder, 'right.png'))).code, 0);
    const made = (name: string) =>
      readFile(
        join(run.directory, 'samples/step-000004-seed-0-from-photo-mask-right-strength-1', name),
      );
    const [source, first, second] = [photo, await made('0.png'), await made('1.png')].map(
      (file) => PNG.sync.read(file).data,
    );
    const half = (pixels: Buffer, side: number) => pixels.filter((_, at) => (at >> 5) % 2 === side);
    for (const each of [first!, second!]) assert.deepEqual(half(each, 0), half(source!, 0));
    assert.notDeepEqual(half(first!, 1), half(second!, 1));

    assert.match(
      (await sample(...from, '--mask', join(folder, 'black.png'))).output,
      /marks none of the model's 16 x 16 pixels/,
    );
    assert.match(
      (await sample(...from, '--mask', join(folder, 'wide.png'))).output,
      /has 20 x 16 pixels, .* their proportions differ/,
    );
    assert.match(
      (await sample('--strength', '0.3')).output,
      /--strength needs an image to start from/,
    );
  });

  test('rejects a recipe that generates nothing, and stops at once on interrupt', async (t) => {
    const args = [...training, '--recipe', join(root, 'test/fixtures/tiny-classifier.mjs')];
    const run = await trainHere(t, { args });
    await run.completed();
    const refused = start(t, 'coordinator', ['sample', '--run-dir', run.directory]);
    assert.deepEqual(await refused.exited, { code: 2, signal: null });
    assert.match(
      refused.output(),
      /The recipe 'tiny-classifier' generates no images: it has no generate\./,
    );

    const drawing = await trainedRun(t);
    const slow = start(t, 'coordinator', [
      'evaluate',
      '--run-dir',
      drawing.directory,
      '--features',
      'none',
    ]);
    await eventually(slow, 'scores', () => slow.output().includes('Parzen window'));
    slow.child.kill('SIGINT');
    assert.deepEqual(await slow.exited, ended);
    assert.deepEqual(
      await readdir(join(drawing.directory)).then((names) => names.includes('evaluation')),
      false,
    );
  });
});
