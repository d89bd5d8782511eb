/** A copy of model/ is enough to use a model, and sampling is tuned without training. */
import assert from 'node:assert/strict';
import { cp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { loadGenerator, loadPredictor, loadTensorFlow } from '@lockstep/coordinator';
import { exportModel } from '../../packages/coordinator/src/commands/exporting/export.ts';
import { root, start, temporaryDirectory } from '../support/harness.ts';
import { cacheIn, trainBare } from '../support/here.ts';

const tf = await loadTensorFlow({ backend: 'wasm' });

async function train(t: TestContext, ...args: string[]): Promise<string> {
  return (
    await trainBare(t, { args: ['--steps', '2', '--batch-size', '8', '--shards', '1', ...args] })
  ).directory;
}

/** Copies a run's model/ alone into a new project. */
async function copyOf(t: TestContext, run: string): Promise<string> {
  const copy = join(await temporaryDirectory(t), 'served');
  await cp(join(run, 'model'), copy, { recursive: true });
  return copy;
}

/** The names and the contents of all files in a folder, as one text. */
async function textOf(folder: string): Promise<string> {
  const names = (await readdir(folder, { recursive: true })).toSorted();
  const read = (name: string) => readFile(join(folder, name), 'latin1').catch(() => '');
  return [...names, ...(await Promise.all(names.map(read)))].join('\n');
}

/** `scale` is hidden in a layer, and `width` is rounded. Each call makes a constant. */
const flow = `import * as tf from '@tensorflow/tfjs';
import { defineRecipe, lambdaLayer } from 'lockstep';
export default defineRecipe(({ settings: { guidance, scale, width, rate } }) => {
  const factor = tf.scalar(guidance);
  return {
    batchSize: 8,
    epochs: 1,
    real: { shape: [784], range: [0, 1] },
    inputs: { noise: { shape: [2], distribution: 'normal' }, coin: { shape: [], distribution: 'uniform' } },
    networks: {
      net() {
        globalThis.builtNetworks = (globalThis.builtNetworks ?? 0) + 1;
        const first = tf.layers.dense({ inputShape: [2], units: Math.ceil(width / 4) });
        return tf.sequential({ layers: [first, lambdaLayer(tf, (x) => x.mul(scale)), tf.layers.dense({ units: 784 })] });
      },
    },
    phases: [{ loss: ({ networks, noise, coin, real }) => tf.losses.meanSquaredError(real, networks.net(noise).mul(coin.expandDims(1))) }],
    generate: ({ networks, noise }) => networks.net(noise).mul(factor),
    optimizers: { net: { kind: 'adam', learningRate: rate } },
  };
}, { guidance: 1, scale: 1, width: 8, rate: 0.001 });`;

async function trainFlow(t: TestContext): Promise<string> {
  const folder = await temporaryDirectory(t);
  cacheIn(t, join(folder, 'cache'));
  await writeFile(join(folder, 'flow.mjs'), flow);
  const run = await train(t, '--recipe', join(folder, 'flow.mjs'));
  // The other machine has neither the files nor the trust in them.
  await rm(folder, { recursive: true });
  return copyOf(t, run);
}

describe('a copy of model/', { concurrency: 1 }, () => {
  test('serves two requests with other guidance, as sample --set does', async (t) => {
    const run = await train(t, '--recipe', 'pictures', '--set', 'width=4', 'drawingSteps=2');
    const copy = await copyOf(t, run);
    async function sample(from: string, guidance: number): Promise<Buffer> {
      const to = await temporaryDirectory(t);
      const flags = ['--count=2', '--class=7', '--backend=jit', `--set=guidance=${guidance}`];
      const program = start(t, 'coordinator', ['sample', from, '--to', to, ...flags]);
      assert.equal((await program.exited).code, 0, program.output());
      return readFile(join(to, 'samples.npy'));
    }
    const wanted = await Promise.all([sample(run, 1), sample(copy, 5)]);
    assert.notDeepEqual(wanted[0], wanted[1]);
    await rm(run, { recursive: true });

    const generator = await loadGenerator(tf, copy);
    const answers = [1, 5].map(async (guidance) => {
      const samples = await generator.generate({ count: 2, class: 7, settings: { guidance } });
      return (await samples.files()).get('samples.npy');
    });
    assert.deepEqual(await Promise.all(answers), wanted);
    for (const [settings, message] of [
      [{ guidance: 3, width: 8 }, /^The setting 'width' shapes the networks, .* had width=4\./],
      [{ flip: true }, /^The setting 'flip' decides how the data is read/],
      [{ drawingSteps: 0 }, /drawingSteps must be a whole number of at least 1/],
      [{ guidance: '3' }, /^The setting 'guidance' takes a number/],
      [{ guidence: 3 }, /has no setting 'guidence'\. It has width, guidance,/],
    ] as const)
      await assert.rejects(generator.generate({ settings }), { message });
    await generator.dispose();
  });

  test('runs a recipe only if asked, and builds nothing for a new number', async (t) => {
    const copy = await trainFlow(t);
    const recipe = join(copy, 'recipe-copy', 'flow.mjs');
    const built = (): number => Reflect.get(globalThis, 'builtNetworks') as number;
    await assert.rejects(
      loadGenerator(tf, copy),
      /If you trust it, add \{ recipe: '.*flow\.mjs' \}/,
    );
    const generator = await loadGenerator(tf, copy, { recipe, settings: { guidance: 2 } });
    const { values } = await generator.generate();
    await generator.generate({ settings: { guidance: 3 } });
    const before = [built(), tf.memory().numTensors];
    const doubled = await generator.generate({ settings: { guidance: 4 } });
    assert.deepEqual([built(), tf.memory().numTensors], before);
    assert.deepEqual(
      doubled.values,
      values.map((value) => 2 * value),
    );

    await generator.generate({ settings: { width: 7 } });
    for (const settings of [{ width: 4 }, { scale: 2 }, { rate: 0.1 }])
      await assert.rejects(generator.generate({ settings }), {
        message: new RegExp(`^The setting '${Object.keys(settings)[0]}' `),
      });
    await generator.dispose();

    await assert.rejects(loadGenerator(tf, copy, { step: 1 }), /only .* step 2\. Drop 'step'/);
    await assert.rejects(loadGenerator(tf, join(copy, 'net')), /Give the whole model\//);
    const description = join(copy, 'lockstep-model.json');
    const stored = JSON.parse(await readFile(description, 'utf8')) as object;
    const sha256 = '0'.repeat(64);
    for (const outside of [
      { recipe: '../other.mjs' },
      { bases: { '../../other': { sha256 } } },
      { bases: { backbone: { sha256, source: join(copy, '..') } } },
    ]) {
      await writeFile(description, JSON.stringify({ ...stored, ...outside }));
      await assert.rejects(loadGenerator(tf, copy), /holds a bad value/);
    }
    await writeFile(description, JSON.stringify(stored));
    await writeFile(join(copy, 'net', 'weights.bin'), 'cut');
    await assert.rejects(loadGenerator(tf, copy), /weights\.bin does not match its checksum/);
  });

  test('of a private run predicts, and has no cell, path, hash or key', async (t) => {
    const folder = await temporaryDirectory(t);
    const data = join(folder, 'patients.csv');
    const rows = Array.from(
      { length: 600 },
      (_, row) => `quill${row} feather,${row % 9}.5,${row % 2 === 0 ? 'ill' : 'well'}`,
    );
    await writeFile(data, ['remark,dose,state', ...rows].join('\n'));
    const run = await train(
      t,
      '--recipe',
      'numbers',
      '--data',
      data,
      '--target',
      'state',
      '--epsilon',
      '8',
    );
    const copy = await copyOf(t, run);
    const { about } = JSON.parse(await readFile(join(run, 'config.json'), 'utf8')) as {
      about: {
        datasetSha256: string;
        fileMarks: string[];
        privacyKey: { salt: string; check: string };
      };
    };
    const secret = (await readFile(join(run, 'privacy-secret'), 'latin1')).trim();
    const { salt, check } = about.privacyKey;
    const text = await textOf(copy);
    for (const each of [
      'quill',
      'patients',
      'adam',
      folder,
      run,
      secret,
      salt,
      check,
      about.datasetSha256,
      ...about.fileMarks,
    ])
      assert.ok(!text.includes(each), each);

    const answers = [];
    for (const from of [run, copy]) {
      const predictor = await loadPredictor(tf, from);
      answers.push(await predictor.predict([{ dose: 2.5 }]));
      await predictor.dispose();
    }
    assert.deepEqual(answers[1], answers[0]);
    const to = join(folder, 'exported');
    await exportModel([run, '--format', 'lockstep', '--to', to, '--log-level', 'error']);
    assert.equal(await textOf(to), text);
  });

  test('comes from an export for a run of an earlier release', async (t) => {
    const run = join(root, 'test/fixtures/stored-runs/pictures');
    const to = await temporaryDirectory(t);
    await exportModel([
      run,
      '--format=lockstep',
      '--to',
      to,
      '--set=drawingSteps=1',
      '--log-level=error',
    ]);
    const values = [];
    for (const [from, settings] of [
      [run, { drawingSteps: 1 }],
      [to, {}],
    ] as const) {
      const generator = await loadGenerator(tf, from, { settings });
      values.push((await generator.generate()).values);
      await generator.dispose();
    }
    assert.deepEqual(values[1], values[0]);
  });
});
