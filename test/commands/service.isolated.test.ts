/** What a service relies on: `loadGenerator` and `loadPredictor` under requests that overlap. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readdir, readFile, symlink, mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { promisify } from 'node:util';
import {
  type GenerateOptions,
  loadGenerator,
  loadPredictor,
  loadTensorFlow,
  readPicture,
} from '@lockstep/coordinator';
import { silentLogger } from '@lockstep/shared';
import { build } from 'esbuild';
import { PNG } from 'pngjs';
import { openOwnSampling } from '../../packages/coordinator/src/commands/trained/own-sampling.ts';
import { readStoredModel } from '../../packages/coordinator/src/commands/trained/stored-run.ts';
import { root, start, temporaryDirectory } from '../support/harness.ts';
import { trainBare } from '../support/here.ts';
import { trainedRun } from './trained-run.ts';

const tf = await loadTensorFlow({ backend: 'wasm' });

function held(): { readonly tensors: number; readonly bytes: number; readonly buffers: number } {
  const { numTensors, numBytes } = tf.memory();
  return { tensors: numTensors, bytes: numBytes, buffers: tf.backend().numDataIds() };
}

async function train(t: TestContext, ...args: string[]): Promise<string> {
  return (await trainBare(t, { args: ['--steps', '2', '--batch-size', '16', ...args] })).directory;
}

/** Asserts that a program gets the files of `coordinator sample`, and keeps no tensor. */
async function assertSameFiles(t: TestContext, run: string, options: GenerateOptions) {
  const to = await temporaryDirectory(t);
  const flags = Object.entries(options).map(([name, value]) => `--${name}=${String(value)}`);
  const program = start(t, 'coordinator', ['sample', run, '--backend=jit', '--to', to, ...flags]);
  assert.equal((await program.exited).code, 0, program.output());
  assert.doesNotMatch(program.output(), /worker/);
  const before = held();
  const generator = await loadGenerator(tf, run);
  const samples = await generator.generate(options);
  await generator.dispose();
  assert.deepEqual(held(), before);
  const files = await samples.files();
  const names = (await readdir(to)).filter((name) => !name.startsWith('.'));
  assert.deepEqual([...files.keys()].toSorted(), names.toSorted());
  for (const [name, bytes] of files) assert.ok(bytes.equals(await readFile(join(to, name))), name);
  return { ...samples, files };
}

/** A folder in which `lockstep` is installed, with a program. */
async function projectWith(t: TestContext, program: string): Promise<string> {
  const project = await temporaryDirectory(t);
  await mkdir(join(project, 'node_modules'));
  await symlink(root, join(project, 'node_modules/lockstep'), 'junction');
  await writeFile(join(project, 'service.mjs'), program);
  return project;
}

const runNode = (...args: string[]) => promisify(execFile)(process.execPath, args);

/** A classifier that applies one layer twice. */
const twice = `export default {
  batchSize: 16,
  epochs: 1,
  data: { image: { shape: [28, 28, 1], range: [0, 1] }, label: { shape: [], dtype: 'int32', classes: 10 } },
  networks: {
    net(tf) {
      const image = tf.input({ shape: [28, 28, 1] });
      const block = tf.layers.dense({ units: 10 });
      const features = tf.layers.dense({ units: 10 }).apply(tf.layers.flatten().apply(image));
      return tf.model({ inputs: image, outputs: block.apply(block.apply(features)) });
    },
  },
  phases: [{ loss: ({ tf, networks, image, label }) => tf.losses.softmaxCrossEntropy(tf.oneHot(label, 10), networks.net(image)) }],
  predict: { target: 'label', inputs: ['image'], output: ({ networks, image }) => networks.net(image) },
  optimizers: { net: { kind: 'adam', learningRate: 1e-3 } },
};`;

/** A generator with a layer that leaves a tensor for `generate`, or else centres its batch. */
const ownLayers = (isStashing: boolean): string => `let kept;
export default {
  batchSize: 16,
  epochs: 1,
  data: { points: { shape: [2], dtype: 'float32' } },
  inputs: { noise: { shape: [2], distribution: 'normal' } },
  networks: {
    net(tf) {
      class Own extends tf.layers.Layer {
        static className = 'Own';
        call(inputs) {
          const [x] = [inputs].flat();
          kept = this;
          return ${isStashing ? 'tf.neg(this.doubled = tf.mul(x, 2))' : 'tf.sub(x, tf.mean(x, 0, true))'};
        }
      }
      return tf.sequential({ layers: [tf.layers.dense({ inputShape: [2], units: 2 }), new Own({})] });
    },
  },
  phases: [{ loss: ({ tf, networks, noise, points }) => tf.losses.meanSquaredError(points, networks.net(noise)) }],
  generate: ({ tf, networks, noise }) => ${isStashing ? 'networks.net(noise).add(kept.doubled).add(1)' : 'networks.net(noise)'},
  optimizers: { net: { kind: 'adam', learningRate: 1e-3 } },
};`;

describe('a service', { concurrency: 1 }, () => {
  test("draws the images of sample by seed and class, as in the manual's example", async (t) => {
    const run = await train(t, '--recipe', 'conv-gan', '--set', 'width=8');
    const { images, files } = await assertSameFiles(t, run, { seed: 5, class: 7, count: 3 });
    const { width, height, channels, pixels } = images[2]!;
    assert.deepEqual([images.length, width, height, channels], [3, 28, 28, 1]);
    assert.deepEqual(await images[2]!.png(), files.get('2.png'));
    const { data } = PNG.sync.read(files.get('2.png')!);
    assert.deepEqual(
      pixels,
      Uint8Array.from(data).filter((_, at) => at % 4 === 0),
    );

    const generator = await loadGenerator(tf, run);
    t.after(() => generator.dispose());
    for (const [options, message] of [
      [{ class: '--cat' }, /^\{ class: '--cat' \}: the model has no such class/],
      [{ prompt: 'a cat' }, /^'prompt': .* Use \{ class: 'NAME' \}\.$/],
      [{ strength: 0.5 }, /^'strength' needs .* add \{ from: 'FILE' \}\.$/],
      [{ path: 2, count: 3 }, /^'path' and 'count' both say/],
    ] as const)
      await assert.rejects(generator.generate(options), { code: 'usage', message });

    const guide = await readFile(join(root, 'docs/guides/using-a-model.md'), 'utf8');
    const example = guide.split('## In a service')[1]!.split('```js\n')[1]!.split('```')[0]!;
    const project = await projectWith(
      t,
      `import 'data:text/javascript,globalThis.before = JSON.stringify(process.env)';
      ${example}
      const service = await openService(process.argv[2]);
      const [png] = await Promise.all([service.draw(5, '7'), service.reload()]);
      await service.close();
      console.log(JSON.stringify(process.env) === before, png.toString('base64'));`,
    );
    const { stdout } = await runNode(join(project, 'service.mjs'), run);
    assert.equal(stdout, `true ${files.get('0.png')!.toString('base64')}\n`);
  });

  test('gets the rows of sample', async (t) => {
    const table = join(await temporaryDirectory(t), 'points.csv');
    const rows = Array.from({ length: 40 }, (_, row) => `${(row % 7) + 0.5},${row / 8}\n`);
    await writeFile(table, `x,y\n${rows.join('')}`);
    await assertSameFiles(t, await train(t, '--recipe', 'points', '--data', table), { count: 5 });
  });

  for (const isStashing of [true, false])
    test(`generates if a layer ${isStashing ? 'keeps a tensor' : 'combines samples'}`, async (t) => {
      const recipe = join(await temporaryDirectory(t), 'own.mjs');
      await writeFile(recipe, ownLayers(isStashing));
      const data = join(root, 'examples/points.npy');
      const run = await train(t, '--recipe', recipe, '--data', data, '--shards', '1');
      const generator = await loadGenerator(tf, run);
      const { values } = await generator.generate({ count: 2 });
      await generator.dispose();
      if (isStashing) return assert.deepEqual([...values], [1, 1, 1, 1]);
      // Alone, each row would be zero.
      assert.ok(Math.abs(values[0]!) > 1e-4 && Math.abs(values[0]! + values[2]!) < 1e-5);
    });

  test('writes the text of sample in pieces, until it is stopped', async (t) => {
    const [recipe, data] = ['tiny-text.mjs', 'tiny-text-data.mjs'].map((name) =>
      join(root, 'test/fixtures', name),
    );
    const args = ['--steps', '30', '--recipe', recipe!, '--data', data!];
    const run = (await trainBare(t, { args })).directory;
    const options = { prompt: 'Row your', length: 60, seed: 7 };
    const { texts } = await assertSameFiles(t, run, options);
    const before = held();
    const generator = await loadGenerator(tf, run);
    async function read(pieces: AsyncIterable<string>, onPiece?: () => void): Promise<string[]> {
      const all: string[] = [];
      for await (const piece of pieces) {
        all.push(piece);
        onPiece?.();
      }
      return all;
    }
    const [pieces] = await Promise.all(
      [7, 8].map((seed) => read(generator.write({ ...options, seed }))),
    );
    assert.ok(pieces!.length > 10);
    assert.equal(pieces!.join(''), texts[0]);

    const stop = new AbortController();
    const endless = { length: 2 ** 16, temperature: 0 };
    const stopped = generator.write({ ...endless, signal: stop.signal });
    await assert.rejects(
      read(stopped, () => stop.abort()),
      { name: 'AbortError' },
    );
    await assert.rejects(generator.generate({ signal: stop.signal }), { name: 'AbortError' });
    const left = generator.write(endless)[Symbol.asyncIterator]();
    await left.next();
    await left.return!();
    await assert.rejects(read(generator.write({ class: 1 })), /'class' is no option for the text/);
    const last = generator.write(options);
    await generator.dispose();
    assert.equal((await read(last)).join(''), texts[0]);
    assert.deepEqual(held(), before);
  });

  test('answers 5,000 requests at once, with a reload in between, in flat memory', async (t) => {
    const { directory } = await trainedRun(t);
    const before = held();
    let generator = await loadGenerator(tf, directory, { step: 2 });
    const draw = async (seed: number) => (await generator.generate({ seed })).values;
    const drawMany = () => Array.from({ length: 2500 }, (_, index) => draw(index % 100));
    const first = await draw(0);
    const loaded = held();
    const newer = await loadGenerator(tf, directory);
    const early = drawMany();
    const old = generator;
    generator = newer;
    const disposing = old.dispose();
    const answers = await Promise.all([...early, ...drawMany()]);
    await disposing;
    assert.deepEqual([old.step, newer.step], [2, 4]);
    assert.deepEqual([answers[0], answers[2400]], [first, first]);
    assert.deepEqual([answers[2500], answers[4999]], [await draw(0), await draw(99)]);
    assert.notDeepEqual(answers[2500], first);
    assert.deepEqual(held(), loaded);
    await assert.rejects(old.generate(), { code: 'usage', message: /after dispose/ });
    await assert.rejects(newer.generate({ count: 0 }), { code: 'usage', message: /count/ });
    await assert.rejects(newer.write()[Symbol.asyncIterator]().next(), /no text: use generate/);
    await newer.dispose();
    assert.deepEqual(held(), before);
  });

  test('classifies uploads, and frees a predictor after its 5,000 requests', async (t) => {
    const folder = await temporaryDirectory(t);
    await writeFile(join(folder, 'twice.mjs'), twice);
    const run = await train(t, '--recipe', join(folder, 'twice.mjs'));
    const png = new PNG({ width: 8, height: 8 });
    png.data.forEach((_, at) => (png.data[at] = at % 4 === 3 ? 255 : at));
    const upload = PNG.sync.write(png);
    const path = join(folder, 'upload.png');
    await writeFile(path, upload);
    const spec = { shape: [4, 4, 3], range: [0, 1] } as const;
    assert.deepEqual(
      await readPicture(new Uint8Array(upload), spec),
      await readPicture(path, spec),
    );

    const before = held();
    const predictor = await loadPredictor(tf, run);
    const wanted = await predictor.predict([path]);
    await assert.rejects(predictor.predict(upload as never), /takes an array/);
    await assert.rejects(predictor.predict([Buffer.from('secret')]), {
      code: 'data-invalid',
      message: /^The 6 bytes that were given as an image cannot be used: it is not PNG/,
    });
    const requests = Array.from({ length: 5000 }, () => predictor.predict([upload]));
    await predictor.dispose();
    assert.deepEqual(held(), before);
    for (const answer of await Promise.all(requests)) assert.deepEqual(answer, wanted);
    await assert.rejects(loadGenerator(tf, run), { code: 'usage', message: /use loadPredictor/ });
  });

  test('reports the progress of samples in percent, as a worker does', async (t) => {
    const model = await readStoredModel(
      { runDir: await train(t, '--recipe', 'gan') },
      silentLogger,
    );
    const generate = await openOwnSampling(model, 'wasm', t.signal);
    const reported: number[] = [];
    await generate({ count: 4 }, (percent) => reported.push(percent));
    assert.equal(reported.at(-1), 100);
  });

  test('is told to give TensorFlow.js before the directory', async () => {
    for (const load of [loadGenerator, loadPredictor])
      await assert.rejects(Reflect.apply(load, undefined, ['runs/mine']) as Promise<unknown>, {
        code: 'usage',
        message: /^The first argument must be TensorFlow\.js.*loadTensorFlow\(\)/,
      });
  });

  test('is told to leave lockstep out of its bundle', async (t) => {
    const project = await projectWith(t, "import { train } from 'lockstep';\nconsole.log(train);");
    const outfile = join(project, 'bundle.mjs');
    const entryPoints = [join(project, 'service.mjs')];
    await build({
      entryPoints,
      outfile,
      bundle: true,
      platform: 'node',
      format: 'esm',
      logLevel: 'error',
    });
    await assert.rejects(runNode(outfile), {
      stderr: /Error: Lockstep cannot run inside a bundle/,
    });
  });
});
