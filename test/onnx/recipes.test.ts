/**
 * Trained runs of the built-in recipes and of the examples pass ONNX's checker, and agree with
 * Lockstep in ONNX Runtime for 4 samples and 1.
 */
import assert from 'node:assert/strict';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { copyOf, recipeNames } from '@lockstep/models';
import { createLogger, sequence, silentLogger, uniform } from '@lockstep/shared';
import { exportModel } from '../../packages/coordinator/src/commands/exporting/export.ts';
import { exportForOnnx } from '../../packages/outputs/src/export/onnx/export-onnx.ts';
import { toStoredRun } from '../../packages/coordinator/src/commands/trained/stored-run.ts';
import { readTrainedRun } from '../../packages/coordinator/src/commands/trained/trained-run.ts';
import { writeFiles } from '../../packages/data/src/testing.ts';
import { root, startRun, temporaryDirectory } from '../support/harness.ts';
import { trainHere } from '../support/here.ts';
import { forGpt2, gpt2s, png, writeRecipeData } from '../support/recipe-data.ts';
import { longOnly } from '../support/form.ts';
import { wasm } from '../support/numerics.ts';
import { requireBuild } from '../support/tensorflow.ts';
import { check, type Checked, noRuntime } from './runtimes.ts';

const brief = '--steps 2 --batch-size 2 --shards 1 --grid-every 0'.split(' ');
const example = (name: string): string => join(root, 'examples', name);
const isLlama = (name: string): boolean => copyOf(name).includes('adaptLlama');

async function assertAgrees(t: TestContext, directory: string): Promise<Checked> {
  const folders = existsSync(join(directory, 'model.onnx'))
    ? [directory]
    : readdirSync(directory).map((name) => join(directory, name));
  const checked = await check(folders, '--rows');
  for (const { problem, error, differingBytes, operators } of checked) {
    assert.equal(problem, '');
    assert.ok(
      error < 2e-5 && differingBytes < 0.005,
      `the error is ${error}, and ${differingBytes} of the bytes differ`,
    );
    const nodes = Object.values(operators).reduce((sum, count) => sum + count);
    t.diagnostic(
      `${nodes} nodes, error ${error.toExponential(0)}, ${(100 * differingBytes).toFixed(2)}% of bytes off by 1`,
    );
  }
  return checked[0]!;
}

async function exported(t: TestContext, runDir: string): Promise<string> {
  const to = join(await temporaryDirectory(t), 'export');
  await exportModel(['--run-dir', runDir, '--format', 'onnx', '--to', to, '--log-level', 'error']);
  return to;
}

/**
 * Exports a run with noise on its weights. After two steps, layers that begin with zeros would hide
 * all that comes before them.
 */
async function exportedWithNoise(t: TestContext, runDir: string): Promise<string> {
  const run = toStoredRun(
    await readTrainedRun({ runDir, step: undefined, recipe: undefined }, silentLogger),
  );
  const bits = sequence(1, 0, 0, 0);
  for (const { weights, average } of run.networks)
    for (const flat of [weights, average])
      flat?.forEach((value, index) => (flat[index] = value + 0.02 * (uniform(bits) - 0.5)));
  const to = join(await temporaryDirectory(t), 'export');
  await exportForOnnx(to, run, createLogger({ level: 'error' }));
  return to;
}

/** The short form has each kind of network and of sampler once, with those of programs.test.ts. */
const inShort = 'conv-gan stylegan resnet-classifier gpt'.split(' ');
const withLoop = ['diffusion', 'pictures', 'points', 'sound', 'stylegan', 'video'];
const withZeros = ['diffusion', 'pictures', 'flow', 'points', 'sound', 'table', 'video'];
const moreFlags: Readonly<Record<string, string[]>> = {
  pictures: ['--set', 'width=8', 'drawingSteps=4'],
};

for (const name of recipeNames.filter((each) => !isLlama(each) && !gpt2s.includes(each))) {
  test(name, { skip: noRuntime || (!inShort.includes(name) && longOnly) }, async (t) => {
    const { argsFor } = await writeRecipeData(t);
    const { directory } = await trainHere(t, {
      backendOf: wasm,
      args: ['--recipe', name, ...argsFor(name), ...brief, ...(moreFlags[name] ?? [])],
    });
    const { operators, metadata } = await assertAgrees(t, await exported(t, directory));
    assert.equal(operators['Loop'], withLoop.includes(name) ? 1 : undefined);
    assert.deepEqual([metadata['recipe'], metadata['step']], [name, '2']);
    if (withZeros.includes(name)) await assertAgrees(t, await exportedWithNoise(t, directory));
  });
}

for (const name of gpt2s)
  test(name, { skip: noRuntime || longOnly }, async (t) => {
    if (!requireBuild(t)) return;
    const run = await startRun(t, {
      args: ['--recipe', name, ...(await writeRecipeData(t)).argsFor(name), ...brief, ...forGpt2],
      timeoutMs: 900_000,
    });
    await run.completed();
    await assertAgrees(t, await exported(t, run.directory));
  });

/** The flags of each recipe in examples/. */
const examples: Readonly<Record<string, (argsOf: (flags: string) => string[]) => string[]>> = {
  'cars.mjs': () => ['--data', example('cars.csv')],
  'colour-vae.mjs': () => ['--data', example('shapes-data.mjs')],
  'fine-tune.mjs': () => ['--data', example('digits-5-9.mjs')],
  'forecast.mjs': (argsOf) => argsOf('--data windows.csv'),
  'head-on-base.mjs': (argsOf) => argsOf('--data book.txt --init-from llama'),
  'lsgan.mjs': () => [],
  'next-frames.mjs': (argsOf) => argsOf('--data clips --set frames=4 side=8 width=4'),
  'picture-classifier.mjs': (argsOf) => argsOf('--data photos --picture-size 16'),
  'points.mjs': () => ['--data', example('points.npy')],
  'waves.mjs': () => ['--data', example('waves-data.mjs')],
};

const captioned = Object.fromEntries(
  Array.from({ length: 8 }, (_, index) => [
    [`captioned/${index}.png`, png(16)] as const,
    [
      `captioned/${index}.txt`,
      `a ${['red', 'blue'][index % 2]} ${['ball', 'kite on a string'][index >> 2]}`,
    ] as const,
  ]).flat(),
);

/**
 * Trains a recipe file on homes.csv that predicts the price from the area, and generates with this
 * expression.
 */
async function ownRun(t: TestContext, generated: string): Promise<string> {
  const { folder, argsOf } = await writeRecipeData(t);
  const recipe = `import { iterate } from 'lockstep';
    export default ({ data }) => ({
      name: 'own', batchSize: 2, epochs: 1, data: { area: data.area, price: data.price }, inputs: { z: { shape: [1], distribution: 'normal' } },
      networks: { line: (tf) => tf.sequential({ layers: [tf.layers.dense({ name: 'line', units: 1, inputShape: [1] })] }) },
      phases: [{ name: 'fit', updates: 'line', inputs: ['area'], loss: ({ networks, area }) => ({ loss: networks.line(area.expandDims(1)).mean() }) }],
      optimizers: { line: { kind: 'adam', learningRate: 0.1 } },
      predict: { target: 'price', inputs: ['area'], output: ({ networks, area }) => networks.line(area.expandDims(1)) },
      generate: ({ tf, networks, z }) => ${generated}.reshape([-1]),
    });`;
  await writeFiles(folder, { 'own.mjs': recipe });
  return (
    await trainHere(t, {
      backendOf: wasm,
      args: ['--recipe', join(folder, 'own.mjs'), ...argsOf('--data homes.csv'), ...brief],
    })
  ).directory;
}

describe('ONNX export of recipes', () => {
  for (const name of recipeNames.filter(isLlama)) {
    test(
      `refuses ${name} and points to GGUF`,
      { skip: name !== 'llama' && longOnly },
      async (t) => {
        const { argsFor } = await writeRecipeData(t);
        const { directory } = await trainHere(t, {
          backendOf: wasm,
          args: ['--recipe', name, ...argsFor(name), ...brief],
        });
        await assert.rejects(exported(t, directory), {
          code: 'usage',
          message: /not exported to ONNX\. Use --format gguf for a GGUF file/,
        });
      },
    );
  }

  test('this test covers every recipe in examples/', () => {
    const isRecipe = (name: string): boolean =>
      name.endsWith('.mjs') && /^\s+phases:/m.test(readFileSync(example(name), 'utf8'));
    assert.deepEqual(readdirSync(example('')).filter(isRecipe).toSorted(), Object.keys(examples));
  });

  for (const [name, flagsOf] of Object.entries(examples)) {
    test(
      `examples/${name} gives the same outputs in ONNX Runtime`,
      { skip: noRuntime || (!['points.mjs', 'waves.mjs'].includes(name) && longOnly) },
      async (t) => {
        const { argsOf } = await writeRecipeData(t);
        const { directory } = await trainHere(t, {
          backendOf: wasm,
          args: ['--recipe', example(name), ...flagsOf(argsOf), ...brief],
        });
        await assertAgrees(t, await exported(t, directory));
      },
    );
  }

  for (const [kind, flags, inputs] of [
    ['captions', '--data captioned', ['noise', 'caption']],
    ['no classes', '--data photos --labels none', ['noise']],
  ] as const) {
    test(
      `the diffusion recipe with ${kind} gives the same outputs in ONNX Runtime`,
      { skip: noRuntime || longOnly },
      async (t) => {
        const { folder, argsOf } = await writeRecipeData(t);
        await writeFiles(folder, captioned);
        const { directory } = await trainHere(t, {
          backendOf: wasm,
          args: [
            ...argsOf(`--recipe pictures --picture-size 16 ${flags}`),
            ...brief,
            ...moreFlags['pictures']!,
          ],
        });
        const to = await exportedWithNoise(t, directory);
        assert.deepEqual(
          Object.keys(JSON.parse(readFileSync(join(to, 'example.json'), 'utf8')).inputs),
          inputs,
        );
        await assertAgrees(t, to);
      },
    );
  }

  test(
    'a recipe file that predicts and generates gets a folder for each',
    { skip: noRuntime },
    async (t) => {
      const to = await exported(
        t,
        await ownRun(t, 'iterate(tf, 3, z, (x, step) => networks.line(x).add(step))'),
      );
      assert.deepEqual(readdirSync(to).toSorted(), ['generate', 'predict']);
      assert.equal((await assertAgrees(t, to)).operators['Loop'], 1);
    },
  );

  test(
    'free lengths get their own names, or are fixed as in training',
    { skip: noRuntime },
    async (t) => {
      const recipe = join(root, 'test/fixtures/free-lengths.mjs');
      const { directory: runDir } = await trainHere(t, {
        backendOf: wasm,
        args: ['--recipe', recipe, '--data', example('waves-data.mjs'), ...brief],
        skipsFingerprint: true,
      });
      const run = await readTrainedRun(
        { runDir, step: undefined, recipe: undefined },
        silentLogger,
      );
      const to = join(await temporaryDirectory(t), 'export');
      const lines: string[] = [];
      const note = (line: unknown): void => void lines.push(String(line));
      await exportForOnnx(to, toStoredRun(run), { ...silentLogger, info: note, warn: note });
      await assertAgrees(t, to);
      assert.deepEqual(
        lines.flatMap(
          (line) => /^ {2}input \w+: float32 \[batch, (\w+), 1\]/.exec(line)?.[1] ?? [],
        ),
        [
          ['length', 'length2'],
          ['length', 'length'],
          ['3', 'length'],
          ['length', '7'],
        ].flat(),
      );
      const fixed = lines.filter((line) => line.includes('its size in training'));
      assert.equal(fixed.length, 2);
      assert.match(fixed[0]!, /^Axis 1 of 'first' in the network 'recurrent' is fixed at 3,/);
    },
  );

  test('refuses an untranslatable operation by name and writes nothing', async (t) => {
    const runDir = await ownRun(t, 'tf.atan2(networks.line(z), z)');
    const to = await temporaryDirectory(t);
    const exporting = exportModel(['--run-dir', runDir, '--format', 'onnx', '--to', to]);
    await assert.rejects(exporting, {
      code: 'recipe-invalid',
      message: /no ONNX translation for Atan2\. .* or use --format tfjs\.$/,
    });
    assert.deepEqual(readdirSync(to), []);
  });
});
