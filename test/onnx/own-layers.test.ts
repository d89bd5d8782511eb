/** Recipes with layers of their own: checked by tsc, trained, exported, and loaded in Node. */
import assert from 'node:assert/strict';
import { copyFile, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { loadModel } from '@lockstep/coordinator';
import { loadRecipe } from '@lockstep/models';
import type { Tensor } from '@lockstep/shared';
import { exportModel } from '../../packages/coordinator/src/commands/exporting/export.ts';
import { npy, writeFiles } from '../../packages/data/src/testing.ts';
import { bins, root, temporaryDirectory } from '../support/harness.ts';
import { trainHere } from '../support/here.ts';
import { wasm } from '../support/numerics.ts';
import { check, noRuntime, outputOf } from './runtimes.ts';

const example = join(root, 'examples/conv-wgan-gp.ts');
const pixels = Uint8Array.from({ length: 40 * 64 }, (_, index) => (index * 37) % 256);
const exportOnnx = (run: string, to: string): Promise<number> =>
  exportModel(['--run-dir', run, '--format', 'onnx', '--to', to, '--log-level', 'error']);

describe('examples/conv-wgan-gp.ts', () => {
  test("passes tsc with the strict settings of a new project, as the manual's recipe does", async (t) => {
    const page = await readFile(join(root, 'docs/guides/own-model.md'), 'utf8');
    const manual = /^```ts\n([^]*?)^```/m.exec(page)![1]!;
    const misspelt = (right: string, wrong: string): string =>
      manual.replace(new RegExp(`^(.*)${right}`, 'm'), `// @ts-expect-error\n$1${wrong}`);
    const project = await temporaryDirectory(t);
    const compilerOptions = {
      module: 'nodenext',
      target: 'esnext',
      types: [],
      strict: true,
      noUncheckedIndexedAccess: true,
      exactOptionalPropertyTypes: true,
      verbatimModuleSyntax: true,
      skipLibCheck: true,
      noEmit: true,
      paths: { lockstep: [join(root, 'packages/coordinator/dist/index.d.ts')] },
    };
    await writeFiles(project, {
      'package.json': '{ "type": "module" }',
      'tsconfig.json': JSON.stringify({ compilerOptions }),
      'classes.ts': manual,
      'network.ts': misspelt('networks\\.classifier', 'networks.clasifier'),
      'field.ts': misspelt('image, label }', 'image, label, lable }'),
      'outputs.ts': `import type { Apply, Tensor } from 'lockstep';
export function encode(encoder: Apply, real: Tensor): Tensor {
  const [mean, logVariance] = encoder(real);
  return mean.add(logVariance);
}`,
    });
    await copyFile(example, join(project, 'recipe.ts'));
    const compiler = join(root, 'node_modules/typescript/bin/tsc');
    const printed = await outputOf(process.execPath, compiler, '-p', project).catch(
      (error: { stdout: string; message: string }) => error.stdout || error.message,
    );
    assert.equal(printed, '');
  });

  test(
    'trains identically on two workers, and its ONNX model matches sample',
    { skip: noRuntime },
    async (t) => {
      const folder = await temporaryDirectory(t);
      await writeFiles(folder, { 'images.npy': npy('|u1', [40, 8, 8], pixels) });
      const flags = '--steps 2 --batch-size 4 --shards 2 --grid-every 0'.split(' ');
      const args = ['--recipe', example, '--data', join(folder, 'images.npy'), ...flags];
      const one = await trainHere(t, { backendOf: wasm, args: [...args, '--workers', '1'] });
      const two = await trainHere(t, { backendOf: wasm, args: [...args, '--workers', '2'] });
      assert.deepEqual(
        (await two.completed()).weightsSha256,
        (await one.completed()).weightsSha256,
      );

      const [onnx, samples] = [join(folder, 'onnx'), join(folder, 'samples')];
      await exportOnnx(one.directory, onnx);
      assert.equal((await check([onnx], '--rows'))[0]!.problem, '');
      const { outputs } = JSON.parse(await readFile(join(onnx, 'example.json'), 'utf8')) as {
        outputs: { image: { data: number[]; dims: number[] } };
      };
      const { data, dims } = outputs.image;
      const sampling = ['--run-dir', one.directory, '--to', samples, '--count', String(dims[0])];
      await outputOf(
        process.execPath,
        bins.coordinator,
        'sample',
        '--backend',
        'wasm',
        ...sampling,
      );
      const bytes = (await readFile(join(samples, 'samples.npy'))).subarray(-4 * data.length);
      const sampled = new Float32Array(Uint8Array.from(bytes).buffer);
      assert.ok(new Set(data).size > 20, 'images of many levels');
      assert.ok(sampled.every((value, index) => Math.abs(127.5 * (value + 1) - data[index]!) < 1));
    },
  );
});

/**
 * `scaled` has a registered class whose `getConfig` forgets its factor, and `unused` can be built
 * only while the test allows it.
 */
const recipe = `import { clipConstraint, lambdaLayer } from 'lockstep';
const sgd = { kind: 'sgd', learningRate: 0.01 };
export default {
  name: 'own', batchSize: 4, epochs: 1, real: { shape: [64], range: [0, 1] },
  inputs: { z: { shape: [2], distribution: 'normal' } },
  networks: {
    async scaled(tf) {
      class Scale extends tf.layers.Layer {
        static className = 'Scale';
        constructor({ factor = 1 }) { super({}); this.factor = factor; }
        call(inputs) { return tf.mul([inputs].flat()[0], this.factor); }
      }
      tf.serialization.registerClass(Scale);
      const bias = tf.layers.dense({ name: 'bias', inputShape: [2], units: 64, kernelInitializer: 'zeros', biasInitializer: 'ones' });
      return tf.sequential({ layers: [bias, new Scale({ factor: 0.2 })] });
    },
    clipped(tf) {
      const kernelConstraint = clipConstraint(tf, { min: -0.01, max: 0.02 });
      return tf.sequential({ layers: [tf.layers.dense({ name: 'score', inputShape: [64], units: 1, kernelConstraint })] });
    },
    unused(tf) {
      if (globalThis.isExporting) throw new Error('a network that generate does not call was built');
      return tf.sequential({ layers: [tf.layers.dense({ name: 'score', inputShape: [64], units: 1 }), lambdaLayer(tf, (x) => x.neg())] });
    },
  },
  phases: [{ name: 'fit', updates: 'clipped', inputs: ['real'], loss: ({ networks, real }) => ({ loss: networks.clipped(real).mean() }) }],
  optimizers: { scaled: sgd, clipped: sgd, unused: sgd },
  generate: ({ networks, z }) => networks.scaled(z),
};`;

describe('networks with custom layers', () => {
  test('are rebuilt from the recipe, and only when used', async (t) => {
    const folder = await temporaryDirectory(t);
    await writeFiles(folder, { 'images.npy': npy('|u1', [40, 8, 8], pixels) });
    const file = join(folder, 'recipe.mjs');
    await writeFile(file, recipe);
    const run = await trainHere(t, {
      backendOf: wasm,
      args: [
        '--recipe',
        file,
        '--data',
        join(folder, 'images.npy'),
        '--steps',
        '1',
        '--grid-every',
        '0',
      ],
    });
    await run.completed();

    Reflect.set(globalThis, 'isExporting', true);
    await exportOnnx(run.directory, join(folder, 'onnx')).finally(() =>
      Reflect.deleteProperty(globalThis, 'isExporting'),
    );
    const { outputs } = JSON.parse(await readFile(join(folder, 'onnx/example.json'), 'utf8')) as {
      outputs: { image: { data: number[] } };
    };
    assert.deepEqual(new Set(outputs.image.data), new Set([0.2 * 255]));

    const { tf } = await wasm();
    const { networks } = (await loadRecipe(file)).recipe;
    const folderOf = (name: string): string => join(run.directory, 'model', name);
    await assert.rejects(
      loadModel(tf, folderOf('unused')),
      /Unknown layer: Lambda\. If it has layers of your own, pass its function/,
    );
    await assert.rejects(
      loadModel(tf, folderOf('unused'), networks['scaled']),
      /the weight 'bias\/kernel' is \[2, 64\] in the network that was built, and missing/,
    );
    const own = await loadModel(tf, folderOf('unused'), networks['unused']);
    const sum = own.getWeights()[0]!.sum().dataSync()[0]!;
    assert.ok(
      Math.abs((own.predict(tf.ones([1, 64])) as Tensor).dataSync()[0]! + sum) < 1e-5 && sum !== 0,
    );

    const kernel = (await loadModel(tf, folderOf('clipped'))).getWeights()[0]!.dataSync();
    assert.deepEqual([Math.min(...kernel), Math.max(...kernel)], [-0.01, 0.02].map(Math.fround));
  });
});
