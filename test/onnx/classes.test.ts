/** The guide's programs ask both exports of the default GAN for a class by its name. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { inputRows, streams, type Tensor } from '@lockstep/shared';
import { npy, writeFiles } from '../../packages/data/src/testing.ts';
import { serve } from '../support/browser.ts';
import { bins, root, temporaryDirectory } from '../support/harness.ts';
import { trainHere } from '../support/here.ts';
import { relativeDistance, wasm } from '../support/numerics.ts';
import { noRuntime, outputOf, python } from './runtimes.ts';

async function programInGuide(language: string): Promise<string> {
  const guide = await readFile(join(root, 'docs/guides/using-a-model.md'), 'utf8');
  const section = guide.split('## Draw a class by its name')[1]!;
  return section.split(`\`\`\`${language}\n`)[1]!.split('```')[0]!;
}

test(
  'exported conditional GANs generate the same images as sample --class',
  { skip: noRuntime },
  async (t) => {
    const folder = await temporaryDirectory(t);
    const z = inputRows({ shape: [100], distribution: 'normal' }, 1, streams.samples, 0, 0, 16);
    await writeFiles(folder, {
      'data/x_train.npy': npy('|u1', [6, 8, 8], new Uint8Array(6 * 64).fill(90)),
      'data/y_train.npy': npy('|u1', [6], Uint8Array.of(3, 3, 3, 8, 9, 3)),
      'draw.mjs': await programInGuide('js'),
      'draw.py': `import numpy
numpy.random.randn = lambda *shape: numpy.array([${z.join()}]).reshape(shape)
${await programInGuide('py')}
print(images.ravel().tolist())`,
    });
    const flags = '--recipe conv-gan --steps 1 --batch-size 4 --grid-every 0 --set width=2';
    const { directory } = await trainHere(t, {
      backendOf: wasm,
      args: ['--data', join(folder, 'data'), ...flags.split(' ')],
    });
    const write = async (name: string, command: string): Promise<string> => {
      const to = join(folder, name);
      await outputOf(
        process.execPath,
        bins.coordinator,
        ...command.split(' '),
        '--run-dir',
        directory,
        '--to',
        to,
      );
      return to;
    };
    const samples = await write('samples', 'sample --backend wasm --class 8 --count 16');
    const bytes = await readFile(join(samples, 'samples.npy'));
    const wanted = new Float32Array(Uint8Array.from(bytes.subarray(-4 * 16 * 64)).buffer);

    const onnx = await write('onnx', 'export --format onnx');
    const [shape, levels] = (await outputOf(python, join(folder, 'draw.py'), onnx, '8')).split(
      '\n',
    );
    assert.equal(shape, '(16, 8, 8, 1)');
    const pixels = JSON.parse(levels!) as number[];
    assert.ok(wanted.every((value, at) => Math.abs(127.5 * (value + 1) - pixels[at]!) < 1));

    const { tf } = await wasm();
    const { draw } = (await import(pathToFileURL(join(folder, 'draw.mjs')).href)) as {
      draw: (library: object, address: string, name: string) => Promise<Tensor>;
    };
    const { origin } = new URL(await serve(t, await write('tfjs', 'export')));
    const seeded = { ...tf, randomNormal: () => tf.slice(tf.tensor(z, [16, 100]), [0, 1]) };
    const eights = await draw(seeded, origin, '8');
    assert.deepEqual(eights.shape, [16, 8, 8]);
    assert.ok(relativeDistance(eights.dataSync(), wanted) < 1e-4);
    assert.ok(relativeDistance((await draw(seeded, origin, '9')).dataSync(), wanted) > 1e-2);

    await assert.rejects(write('small', 'export --dtype q8_0'), /Leave out --dtype\./);
  },
);
