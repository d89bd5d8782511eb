/**
 * What is understood of data, from `coordinator inspect` to a resume and to workers that read the
 * data themselves.
 */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { zipSync } from 'fflate';
import { PNG } from 'pngjs';
import { writeFiles } from '../../packages/data/src/testing.ts';
import { start, startRun, startWorker, temporaryDirectory } from '../support/harness.ts';
import { cacheIn, trainHere } from '../support/here.ts';

const image = (level: number): Buffer =>
  PNG.sync.write(
    Object.assign(new PNG({ width: 4, height: 4 }), {
      data: Buffer.alloc(64, Buffer.of(level, 0, 0, 255)),
    }),
  );
const ids = [0, 1, 2, 3];

/** Four images with a class and two captions each, in columns that only options can tell apart. */
const files = {
  ...Object.fromEntries(ids.map((id) => [`images/${id}.png`, image(60 * id)])),
  'about.csv': Buffer.from(
    `file,shade,title\n${ids.flatMap((id) => ['red', 'dark'].map((word) => `${id}.png,${id < 2 ? 'dim' : 'bright'},${word}\n`)).join('')}`,
  ),
};
const choices = ['--labels', 'shade', '--captions', 'about.csv:title'];

/**
 * A line that predicts the first word of the caption from the pixels: its weights depend on which
 * captions were chosen.
 */
const recipe = `export default {
  name: 'words', batchSize: 4, epochs: 1, inputs: {},
  data: { image: { shape: [4, 4, 3], range: [0, 1] }, caption: { shape: [1], dtype: 'int32' } },
  networks: { line: (tf) => tf.sequential({ layers: [tf.layers.flatten({ inputShape: [4, 4, 3] }), tf.layers.dense({ name: 'word', units: 1 })] }) },
  phases: [{ name: 'fit', updates: 'line', inputs: ['image', 'caption'],
    loss: ({ tf, networks, image, caption }) => ({ loss: tf.mean(tf.square(tf.sub(networks.line(image), tf.cast(caption, 'float32')))) }) }],
  optimizers: { line: { kind: 'sgd', learningRate: 0.01 } },
};`;

describe('inferred data', () => {
  test('inspect shows how the data is read, sample rows and unused files', async (t) => {
    const scratch = await temporaryDirectory(t);
    cacheIn(t, join(scratch, 'cache'));
    await writeFiles(scratch, { 'data.zip': zipSync(files) });
    const inspect = async (code: number, ...args: string[]): Promise<string> => {
      const program = start(t, 'coordinator', [
        'inspect',
        '--data',
        join(scratch, 'data.zip'),
        ...args,
      ]);
      assert.equal((await program.exited).code, code, program.output());
      return program.output();
    };
    assert.match(
      await inspect(0),
      /Warning: Not used, although this file lists samples: about\.csv \(shade, title\)/,
    );
    const output = await inspect(
      0,
      ...choices,
      '--recipe',
      'classifier',
      '--out',
      join(scratch, 'samples.png'),
    );
    assert.match(
      output,
      /Classes: 2, from the column 'shade' of about\.csv: bright, dim \(--labels\)\.\n +0 bright: 2 samples\n/,
    );
    assert.match(output, /images\/3\.png: image 4 x 4 x 3, mean level 60; label 0 \(bright\)/);
    assert.ok(PNG.sync.read(await readFile(join(scratch, 'samples.png'))).width > 4 * 4);
    await assert.rejects(
      trainHere(t, { args: ['--recipe', 'classifier', '--data', join(scratch, 'data.zip')] }),
      /needs two classes or more.*--labels/,
    );
  });

  test('caption choice is independent of resumes and of which process reads the data', async (t) => {
    const scratch = await temporaryDirectory(t);
    cacheIn(t, join(scratch, 'cache'));
    const data = join(scratch, 'data');
    await writeFiles(data, files);
    await writeFiles(scratch, { 'words.mjs': recipe });
    const args = [
      '--recipe',
      join(scratch, 'words.mjs'),
      '--data',
      data,
      ...choices,
      '--shards',
      '2',
      '--picture-size',
      '4',
    ];
    const { weightsSha256 } = await (
      await trainHere(t, { args: [...args, '--steps', '6'] })
    ).completed();

    const { directory } = await trainHere(t, { args: [...args, '--steps', '3'] });
    // A new run would take its captions from this table.
    await writeFiles(data, { 'metadata.csv': 'file_name,text\nimages/0.png,blue\n' });
    const resumed = await trainHere(t, { directory, args: ['--resume', '--steps', '6'] });
    assert.deepEqual((await resumed.completed()).weightsSha256, weightsSha256);

    const run = await startRun(t, { args: [...args, '--steps', '6', '--workers', '3'] });
    // The first worker knows of the labels and captions only from the coordinator.
    await startWorker(t, run, ['--data', data, '--recipe', join(scratch, 'words.mjs')]);
    const withConfig = ['--data', data, '--run-config', join(directory, 'config.json')];
    await startWorker(t, run, [...withConfig, '--recipe', join(scratch, 'words.mjs')]);
    await startWorker(t, run, ['--recipe', join(scratch, 'words.mjs')]);
    assert.deepEqual((await run.completed()).weightsSha256, weightsSha256);
  });
});
