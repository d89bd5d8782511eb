/**
 * Data of other formats, from the command line to the weights: a folder of JPEGs, and a module; by
 * one worker and by two.
 */
import assert from 'node:assert/strict';
import { access, mkdir, readFile, truncate, writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { errorTable } from '@lockstep/shared';
import { npy, writeFiles } from '../../packages/data/src/testing.ts';
import {
  eventually,
  type Finished,
  root,
  startRun,
  temporaryDirectory,
  within,
} from '../support/harness.ts';
import { cacheIn, trainHere } from '../support/here.ts';
import { longOnly } from '../support/form.ts';

const side = 32;
const perClass = 40;

type Encode = (rgba: Uint8Array, width: number, height: number, options: object) => Uint8Array;

/** Loads MozJPEG's encoder, from the package whose decoder reads the images. */
async function jpegEncoder(): Promise<Encode> {
  const require = createRequire(join(root, 'packages/coordinator/package.json'));
  const { default: create } = (await import(
    require.resolve('@jsquash/jpeg/codec/enc/mozjpeg_enc.js')
  )) as {
    default: (options: object) => Promise<{ encode: Encode }>;
  };
  const wasmBinary = await readFile(require.resolve('@jsquash/jpeg/codec/enc/mozjpeg_enc.wasm'));
  const { defaultOptions } = (await import(require.resolve('@jsquash/jpeg/meta.js'))) as {
    defaultOptions: object;
  };
  const { encode } = await create({ noInitialRun: true, wasmBinary });
  return (rgba, width, height, options) =>
    encode(rgba, width, height, { ...defaultOptions, ...options });
}

/** Writes a folder of JPEGs: discs and stripes of changing colours and places. */
async function writeImages(directory: string): Promise<void> {
  const encode = await jpegEncoder();
  for (const [label, name] of ['discs', 'stripes'].entries()) {
    await mkdir(join(directory, name), { recursive: true });
    for (let index = 0; index < perClass; index += 1) {
      const rgba = new Uint8Array(side * side * 4).fill(255);
      for (let pixel = 0; pixel < side * side; pixel += 1) {
        const x = pixel % side;
        const y = Math.floor(pixel / side);
        const isInside =
          label === 0 ? (x - 10 - (index % 12)) ** 2 + (y - 16) ** 2 < 49 : (y + index) % 8 < 4;
        rgba.set(
          isInside ? [200, (index * 37) % 200, 90] : [30, 60, (index * 53) % 255],
          pixel * 4,
        );
      }
      await writeFile(
        join(directory, name, `${index}.jpg`),
        encode(rgba, side, side, { quality: 85 }),
      );
    }
  }
}

async function train(t: TestContext, workers: number, args: readonly string[]): Promise<Finished> {
  cacheIn(t, await temporaryDirectory(t));
  return trainHere(t, {
    args: [...args, '--workers', String(workers), '--grid-every', '0', '--checkpoint-every', '0'],
  });
}

describe('data of other formats', { concurrency: false }, () => {
  test(
    'the example classifies a folder of JPEGs, and two workers give the losses of one',
    { skip: longOnly },
    async (t) => {
      const directory = await temporaryDirectory(t);
      await writeImages(directory);
      const args = [
        '--recipe',
        join(root, 'examples/picture-classifier.mjs'),
        '--data',
        directory,
        '--batch-size',
        '16',
        '--steps',
        '30',
      ];
      const one = await train(t, 1, args);
      assert.match(
        one.output(),
        /Data: images in \S+ \(2 classes: discs, stripes\): image 32 x 32 x 3 uint8, label int32/,
        'what is there is said',
      );
      const lines = (await one.losses()) as { metrics: { accuracy: number } }[];
      const last = lines.slice(-5).map(({ metrics }) => metrics.accuracy);
      assert.ok(
        last.every((accuracy) => accuracy > 0.9),
        `accuracy ${last.join(', ')}`,
      );
      const two = await train(t, 2, [...args, '--steps', '6', '--schedule-steps', '30']);
      assert.deepEqual(await two.losses(), lines.slice(0, 6));
    },
  );

  test('stopping a run during the first data read exits at once and leaves no files', async (t) => {
    const directory = await temporaryDirectory(t);
    const header = Buffer.alloc(16);
    // 200 GB, of which nothing is on the disk: longer to read than any test waits.
    [0x803, 255_000_000, 28, 28].forEach((value, index) => header.writeUInt32BE(value, 4 * index));
    const path = join(directory, 'train-images-idx3-ubyte');
    await writeFile(path, header);
    await truncate(path, 16 + 255_000_000 * 784);
    const run = await startRun(t, { args: ['--data', directory, '--steps', '1'] });
    await eventually(run, 'the reading', () => run.output().includes('once, for its SHA-256'));
    run.child.kill('SIGTERM');
    assert.deepEqual(await within(run, 'its end', run.exited), { code: 21, signal: null });
    await assert.rejects(access(run.directory));
  });

  test('a custom data module is read only by the coordinator', async (t) => {
    const directory = await temporaryDirectory(t);
    const path = join(directory, 'data.mjs');
    await writeFile(
      path,
      `export default {
        fields: { image: { shape: [28, 28], dtype: 'uint8' } },
        splits: { train: { length: 1000, read: (ids) => ({ image: Uint8Array.from({ length: ids.length * 784 }, (_, index) => (ids[Math.floor(index / 784)] * 7 + index) & 255) }) } },
      };`,
    );
    const one = await train(t, 1, ['--data', path, '--steps', '4']);
    const two = await train(t, 2, ['--data', path, '--steps', '4']);
    assert.deepEqual((await two.summary()).weightsSha256, (await one.summary()).weightsSha256);
  });

  test('divergence caused by bad data names the file and the sample', async (t) => {
    const directory = await temporaryDirectory(t);
    await writeFiles(directory, {
      'data/x.npy': npy('<f4', [8, 2], new Float32Array(16).fill(NaN, 10, 11)),
    });
    await writeFile(
      join(directory, 'recipe.mjs'),
      `export default {
        name: 'floats', batchSize: 8, epochs: 1, data: { x: { shape: [2], dtype: 'float32' } }, inputs: {},
        networks: { net: (tf) => tf.sequential({ layers: [tf.layers.dense({ name: 'out', units: 1, inputShape: [2] })] }) },
        phases: [{ name: 'fit', updates: 'net', inputs: ['x'], loss: ({ tf, networks, x }) => ({ loss: tf.mean(tf.square(networks.net(x))) }) }],
        optimizers: { net: { kind: 'sgd', learningRate: 0.01 } },
      };`,
    );
    const data = [
      '--recipe',
      join(directory, 'recipe.mjs'),
      '--data',
      join(directory, 'data'),
      '--steps',
      '1',
    ];
    const run = await startRun(t, {
      args: [...data, '--workers', '1', '--spawn', '--backend', 'jit'],
    });
    assert.equal((await within(run, 'its end', run.exited)).code, errorTable.diverged.exitCode);
    assert.match(
      run.output(),
      /^coordinator: The loss of step 1, phase fit is NaN\. .*\/x\.npy, field 'x': sample 5 holds NaN, which is not finite\.$/m,
    );
  });
});
