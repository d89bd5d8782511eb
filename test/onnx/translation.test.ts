/** Exported models that translate images agree with `coordinator predict`, at untrained sizes. */
import assert from 'node:assert/strict';
import { readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { exportModel } from '../../packages/coordinator/src/commands/exporting/export.ts';
import { root } from '../support/harness.ts';
import { trainHere } from '../support/here.ts';
import {
  evaluateImages,
  levelsApart,
  predictImages,
  readPng,
  tinyTranslation,
  waves,
  writeImagePairs,
} from '../support/image-pairs.ts';
import { check, noRuntime, outputOf, python } from './runtimes.ts';

async function exportOf(t: TestContext, folder: string, args: readonly string[]) {
  const { directory } = await trainHere(t, { args: [...args, '--grid-every', '0'] });
  const to = join(folder, 'export');
  await exportModel([
    '--run-dir',
    directory,
    '--format',
    'onnx',
    '--to',
    to,
    '--log-level',
    'error',
  ]);
  /** `model`: the folder of the export with model.onnx. `names`: images below new/. Returns the run. */
  return async (model: string, names: readonly string[], ...flags: string[]): Promise<string> => {
    assert.equal((await check([join(to, model)], '--rows'))[0]!.problem, '');
    const paths = names.map((name) => join(folder, 'new', name));
    await outputOf(python, join(to, model, 'predict.py'), join(folder, 'onnx'), ...paths);
    const wanted = await predictImages(t, directory, join(folder, 'new'), ...flags);
    for (const name of names) {
      const found = await readPng(folder, 'onnx', name.replace(/.*\//, ''));
      assert.ok(levelsApart(found, await readPng(wanted, name)) <= 1, name);
    }
    return directory;
  };
}

/** Has the layers of published image-to-image networks, on an input of this height and width. */
const ownRecipe = (side: number | null): string => `
  import { lambdaLayer } from 'lockstep';
  const image = { shape: [16, 16, 3], range: [0, 1] };
  const conv = (name, more) => ({ name, filters: 4, kernelSize: 3, padding: 'same', ...more });
  const instanceNorm = (tf) => lambdaLayer(tf, (x) => {
    const { mean, variance } = tf.moments(x, [1, 2], true);
    return tf.div(tf.sub(x, mean), tf.sqrt(tf.add(variance, 0.01)));
  });
  export default {
    name: 'mine', batchSize: 4, epochs: 2, inputs: {},
    data: { A: image, B: image },
    networks: { net: (tf) => tf.sequential({ layers: [
      lambdaLayer(tf, (x) => tf.mirrorPad(x, [[0, 0], [1, 1], [1, 1], [0, 0]], 'reflect'), { inputShape: [${side}, ${side}, 3] }),
      tf.layers.conv2d(conv('first', { padding: 'valid' })),
      instanceNorm(tf),
      tf.layers.conv2d(conv('down', { strides: 2 })),
      tf.layers.maxPooling2d({ poolSize: 2 }),
      tf.layers.conv2dTranspose(conv('up', { strides: 2, filters: 12 })),
      lambdaLayer(tf, (x) => tf.sigmoid(tf.depthToSpace(x, 2))),
    ] }) },
    phases: [{ name: 'fit', updates: 'net', inputs: ['A', 'B'], loss: ({ tf, networks, A, B }) => ({ loss: tf.mean(tf.abs(tf.sub(networks.net(A), B))) }) }],
    optimizers: { net: { kind: 'adam', learningRate: 1e-3 } },
    predict: { inputs: ['A'], target: 'B', output: ({ networks, A }) => networks.net(A) },
  };`;

describe('ONNX export of image-to-image models', { skip: noRuntime }, () => {
  const odd = ['odd.png', 'album/tiny.png'];

  test('cyclegan agrees both ways, also where predict takes tiles', async (t) => {
    const folder = await writeImagePairs(t);
    await writeFile(join(folder, 'new/wide.png'), waves(9, 701, 33));
    const args = ['--recipe', 'cyclegan', '--data', join(folder, 'domains'), ...tinyTranslation];
    const assertAgrees = await exportOf(t, folder, args);
    await assertAgrees('predict', [...odd, 'wide.png']);
    await assertAgrees('reverse', odd, '--reverse');
  });

  test('pix2pix for super-resolution doubles any size', async (t) => {
    const folder = await writeImagePairs(t);
    const args = ['--recipe', 'pix2pix', '--data', join(folder, 'larger'), ...tinyTranslation];
    const directory = await (await exportOf(t, folder, args))('', odd);
    assert.equal((await readPng(folder, 'onnx/odd.png')).width, 90);

    const pillow = (...words: string[]) =>
      outputOf(python, join(root, 'test/onnx/photographs.py'), ...words);
    await t.test('results keep transparency, profile, date and resolution', async () => {
      const [photos, results] = [join(folder, 'photos'), join(folder, 'results')];
      await pillow('write', photos);
      await pillow('check', photos, await predictImages(t, directory, photos));
      const paths = (await readdir(photos)).map((name) => join(photos, name));
      await outputOf(python, join(folder, 'export/predict.py'), results, ...paths);
      await pillow('check', photos, results);
    });
    await t.test("the baseline of evaluate is Pillow's bicubic scaling", async () => {
      const wanted = await pillow(
        'bicubic',
        join(folder, 'larger/test/low'),
        join(folder, 'larger/test/high'),
      );
      assert.ok(Math.abs((await evaluateImages(t, directory)).input.psnr - Number(wanted)) < 0.002);
    });
    await t.test('predict.py keeps equal names apart, and replaces no targets', async () => {
      const run = (...paths: string[]) =>
        outputOf(python, ...['export/predict.py', ...paths].map((path) => join(folder, path)));
      await run('both', 'larger/test/low/4.png', 'larger/test/high/4.png');
      assert.deepEqual((await readdir(join(folder, 'both'))).slice(1), [
        'high-4.png.png',
        'low-4.png.png',
      ]);
      await assert.rejects(
        run('larger/test/high', 'larger/test/low/4.png'),
        /would be overwritten/,
      );
    });
  });

  test('pix2pix scales its input to the --picture-size of training', async (t) => {
    const folder = await writeImagePairs(t);
    const args = ['--recipe', 'pix2pix', '--data', join(folder, 'halves'), '--picture-size', '20'];
    const assertAgrees = await exportOf(t, folder, [...args, ...tinyTranslation]);
    await assertAgrees('', odd);
    assert.equal((await readPng(folder, 'onnx/odd.png')).width, 20);
  });

  for (const [side, width] of [
    [null, 45],
    [16, 16],
  ] as const)
    test(`a user's network of ${side === null ? 'any' : 'fixed'} size agrees`, async (t) => {
      const folder = await writeImagePairs(t);
      await writeFile(join(folder, 'mine.mjs'), ownRecipe(side));
      await writeFile(join(folder, 'new/wide.png'), waves(9, 701, 33));
      const args = ['--recipe', join(folder, 'mine.mjs'), '--data', join(folder, 'halves')];
      await (
        await exportOf(t, folder, args)
      )('', side === null ? [...odd, 'wide.png'] : odd);
      assert.equal((await readPng(folder, 'onnx/odd.png')).width, width);
    });
});
