/**
 * The page beside an exported model, in a real browser: it draws what `coordinator sample` draws,
 * and can be used by everybody.
 */
import assert from 'node:assert/strict';
import { mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, describe, test, type TestContext } from 'node:test';
import { loadPredictor, loadTensorFlow, type Prediction } from '@lockstep/coordinator';
import { framesPerLeg, inputRows, splitRows, streams } from '@lockstep/shared';
import * as tf from '@tensorflow/tfjs';
import type { Browser, Page } from 'playwright-core';
import { PNG } from 'pngjs';
import { exportModel } from '../../packages/coordinator/src/commands/exporting/export.ts';
import { writeFiles } from '../../packages/data/src/testing.ts';
import { writeTinyResNet } from '../../packages/models/src/families/resnet/testing.ts';
import { root, start, temporaryDirectory } from '../support/harness.ts';
import { cacheIn, trainBare } from '../support/here.ts';
import { recipeFile, writeCaptioned, writeImages } from '../support/scenarios.ts';
import { tinyStylegan } from '../support/tiny-stylegan.ts';
import {
  focused,
  isSideways,
  noChromium,
  openPage,
  serve,
  startBrowser,
  violations,
} from '../support/browser.ts';
import {
  levelsApart,
  predictImages,
  readPng,
  tinyTranslation,
  writeImagePairs,
} from '../support/image-pairs.ts';
import { isLong, longOnly } from '../support/form.ts';
import { fewDigits } from '../support/few-digits.ts';
import { wasm } from '../support/numerics.ts';

const training = '--steps 4 --batch-size 16 --grid-every 0'.split(' ');
const fixture = (name: string): string => join(root, 'test/fixtures', name);
/** Norm of a label's vector in `conditional-gan`, which makes it as long as its noise. */
const labelLength = 10;
const timeLimit = { timeout: 60_000 };

interface Exported {
  readonly runDirectory: string;
  readonly directory: string;
  readonly url: string;
}

async function trainAndExport(t: TestContext, args: readonly string[]): Promise<Exported> {
  const data = args.includes('--data') ? [] : fewDigits;
  const run = await trainBare(t, { backendOf: wasm, args: [...training, ...data, ...args] });
  await run.completed();
  const directory = join(await temporaryDirectory(t), 'export');
  await exportModel(['--run-dir', run.directory, '--to', directory, '--log-level', 'error']);
  return { runDirectory: run.directory, directory, url: await serve(t, directory) };
}

const state = (page: Page, text: string): Promise<void> =>
  page.locator('#state', { hasText: text }).waitFor(timeLimit);
const pixels = (page: Page): Promise<number[]> =>
  page.evaluate<number[]>(`(() => {
    const shown = document.getElementById('image');
    // Read from a copy: of a canvas that is read often, Chromium warns.
    const copy = new OffscreenCanvas(shown.width, shown.height).getContext('2d', { willReadFrequently: true });
    copy.drawImage(shown, 0, 0);
    return [...copy.getImageData(0, 0, shown.width, shown.height).data].filter((_, index) => index % 4 !== 3);
  })()`);

/**
 * Converts values of an image to three bytes a pixel, as the page shows them in the range from
 * `black` to `white`.
 */
function bytesOf(values: Iterable<number>, black: number, channels: 1 | 3, white = 1): number[] {
  const levels = [...values].map((value) =>
    Math.min(255, Math.max(0, ((value - black) / (white - black)) * 255)),
  );
  return channels === 3 ? levels : levels.flatMap((level) => [level, level, level]);
}

/**
 * Compares pixels, which may differ by one level of 256: what rounding may make of values that
 * differ by their last bits.
 */
function assertSame(shown: readonly number[], expected: readonly number[], message: string): void {
  assert.equal(shown.length, expected.length, message);
  const most = shown.reduce(
    (most, level, index) => Math.max(most, Math.abs(level - expected[index]!)),
    0,
  );
  assert.ok(most <= 1, `${message}: ${most} levels apart`);
}

async function sampled(
  t: TestContext,
  { runDirectory }: Exported,
  seed: number,
  length: number,
  more: readonly string[] = [],
): Promise<Float32Array> {
  const to = await temporaryDirectory(t);
  const args = [
    'sample',
    '--run-dir',
    runDirectory,
    '--to',
    to,
    '--count',
    '1',
    '--seed',
    String(seed),
    ...more,
  ];
  const program = start(t, 'coordinator', args);
  assert.deepEqual(await program.exited, { code: 0, signal: null }, program.output());
  const bytes = await readFile(join(to, 'samples.npy'));
  return new Float32Array(Uint8Array.from(bytes.subarray(-4 * length)).buffer);
}

describe(
  'demo page of an exported model',
  { skip: noChromium, concurrency: false, timeout: 600_000 },
  () => {
    let browser: Browser;
    before(async () => void (browser = await startBrowser()));
    after(() => browser?.close());

    for (const [what, recipe] of [
      ['a file in TypeScript', fixture('typed-gan.ts')],
      ['a built-in with convolutions', 'dcgan'],
      ['an average, batch and spectral normalization', fixture('layers.mjs')],
      ['layers of its own', fixture('own-layers.mjs')],
    ] as const) {
      test(
        `generates the same images as coordinator sample: ${what}`,
        { skip: recipe === 'dcgan' && longOnly },
        async (t) => {
          const exported = await trainAndExport(t, ['--recipe', recipe]);
          const { page, errors } = await openPage(t, browser, exported.url);
          await state(page, 'Image 0.');
          await page.locator('#new').click();
          await state(page, 'Image 1.');
          const expected = bytesOf(await sampled(t, exported, 1, 784), -1, 1);
          assert.ok(new Set(expected).size > 50, 'an image of many levels');
          assertSame(await pixels(page), expected, what);
          assert.deepEqual(errors, []);
        },
      );
    }

    test('matches coordinator sample for StyleGAN truncation, style mixing and interpolation', async (t) => {
      const exported = await trainAndExport(t, [
        ...(await tinyStylegan(t)),
        '--steps',
        isLong ? '12' : '4',
        '--picture-size',
        '32',
      ]);
      assert.ok(!(await readdir(exported.directory)).includes('bases'));
      const { page, errors } = await openPage(t, browser, exported.url);
      await state(page, 'Image 0 of class cat.');
      assert.equal(await page.getByLabel('Its shapes (coarse)').count(), 1);
      const plain = await pixels(page);
      await page.locator('#truncation').fill('0.5');
      const length = 32 * 32 * 3;
      const flags = ['--truncation', '0.5', '--class', 'cat', '--path', '2'];
      const to = await temporaryDirectory(t);
      await start(t, 'coordinator', [
        'sample',
        '--run-dir',
        exported.runDirectory,
        '--to',
        to,
        ...flags,
      ]).exited;
      const bytes = (await readFile(join(to, 'samples.npy'))).subarray(
        -4 * length * 2 * framesPerLeg,
      );
      const frames = splitRows(new Float32Array(Uint8Array.from(bytes).buffer), 2 * framesPerLeg);
      const shown = [plain, await pixels(page)];
      assertSame(shown[1]!, bytesOf(frames[0]!, -1, 3), 'truncated');
      for (const style of ['fine', 'coarse']) {
        await page.locator(`#${style}`).fill('1');
        shown.push(await pixels(page));
      }
      assertSame(shown[3]!, bytesOf(frames[framesPerLeg]!, -1, 3), 'the other image');
      assert.equal(new Set(shown.map(String)).size, 4, 'each slider changes the image');
      await page.locator('#play').click();
      await page.locator('#play[aria-pressed=true]').waitFor(timeLimit);
      while ((await page.locator('#fine').inputValue()) === '1');
      await page.locator('#play').click();
      assert.deepEqual(await violations(page), []);
      assert.deepEqual(errors, []);
    });

    test('generates a chosen digit like coordinator sample, and morphs between digits', async (t) => {
      const exported = await trainAndExport(
        t,
        '--recipe conv-gan --set width=2 --steps 1'.split(' '),
      );
      const { page, errors } = await openPage(t, browser, exported.url);
      await state(page, 'Image 0 of class 0.');
      const seven = bytesOf(await sampled(t, exported, 0, 784, ['--class', '7']), -1, 1);
      const zero = await pixels(page);
      assert.throws(() => assertSame(zero, seven, 'another class'));
      await page.locator('#class').selectOption('9');
      await page.getByLabel('Its class (coarse)').fill('1');
      await state(page, 'Image 0 of class 9, mixed with the styles of another image of class 0.');
      assertSame(await pixels(page), zero, 'the next class');
      await page.locator('#class').selectOption('0');
      await page.locator('#other-class').selectOption('7');
      assertSame(await pixels(page), seven, 'morphed');
      await page.locator('#truncation').fill('0.5');
      await state(
        page,
        'Image 0 of class 0, with truncation 0.5, mixed with the styles of another image of class 7.',
      );
      await page.locator('#reset').click();
      await state(page, 'Image 0 of class 0.');
      assert.deepEqual(await pixels(page), zero);
      await page.locator('#class').selectOption('7');
      assertSame(await pixels(page), seven, 'chosen');
      for (const [width, height] of [
        [390, 664],
        [960, 500],
      ] as const) {
        await page.setViewportSize({ width, height });
        await page.locator('#play').click();
        const image = (await page.locator('#image').boundingBox())!;
        assert.ok(image.y >= 0 && image.y + image.height <= height, `in sight at ${width} pixels`);
        await state(page, 'mixed with');
        await page.locator('#new').click();
        assert.match((await page.locator('#state').textContent())!, /^Image [12] of class 7\.$/);
        assert.equal(await page.locator('#play').getAttribute('aria-pressed'), 'false');
      }
      assert.deepEqual(errors, []);
    });

    test('generates the chosen class like plain TF.js with the exported model', async (t) => {
      const { url, directory } = await trainAndExport(t, ['--recipe', 'conditional-gan']);
      const { page, errors } = await openPage(t, browser, url);
      await state(page, 'Image 0 of class 0.');
      await page.locator('#class').selectOption('7');
      await state(page, 'Image 0 of class 7.');
      for (const width of [390, 960]) {
        await page.setViewportSize({ width, height: 600 });
        const [field, list] = await Promise.all(
          ['#class-field', '#class'].map((id) => page.locator(id).boundingBox()),
        );
        assert.equal(
          field!.height,
          list!.height,
          `the label is beside its list at ${width} pixels`,
        );
      }
      const file = async (name: string): Promise<Buffer> =>
        readFile(join(directory, 'model/generator', name));
      const { modelTopology, weightsManifest } = JSON.parse(
        (await file('model.json')).toString(),
      ) as {
        modelTopology: object;
        weightsManifest: [{ weights: tf.io.WeightsManifestEntry[] }];
      };
      const weightData = Uint8Array.from(await file('weights.bin')).buffer;
      // Otherwise TF.js prints advice.
      tf.enableProdMode();
      // Other tests train in this process.
      const backend = tf.getBackend();
      t.after(() => tf.setBackend(backend));
      await tf.setBackend('cpu');
      const model = await tf.loadLayersModel({
        load: async () => ({ modelTopology, weightSpecs: weightsManifest[0].weights, weightData }),
      });
      const z = inputRows({ shape: [100], distribution: 'normal' }, 1, streams.samples, 0, 0, 1);
      const input = tf.tensor2d(
        [...z, ...Array.from({ length: 10 }, (_, each) => (each === 7 ? labelLength : 0))],
        [1, 110],
      );
      const expected = (model.predict(input) as tf.Tensor).dataSync<'float32'>();
      assertSame(await pixels(page), bytesOf(expected, -1, 1), 'class 7');
      assert.deepEqual(errors, []);
    });

    test('is accessible by keyboard, in both themes and on a phone, and names a missing file', async (t) => {
      const { url, directory } = await trainAndExport(t, []);
      await state(
        (await openPage(t, browser, `file://${directory}/index.html`)).page,
        'the page was opened as a file',
      );
      for (const colorScheme of ['light', 'dark'] as const) {
        const { page, errors } = await openPage(t, browser, url, { colorScheme });
        await state(page, 'Image 0.');
        assert.deepEqual(await violations(page), [], colorScheme);
        assert.deepEqual(errors, []);
      }
      const { page, errors } = await openPage(t, browser, url, {
        viewport: { width: 390, height: 844 },
        isMobile: true,
        hasTouch: true,
      });
      await state(page, 'Image 0.');
      assert.equal(await isSideways(page), false);
      const tabTo = async (id: string): Promise<void> => {
        for (let presses = 0; (await focused(page)) !== id; presses += 1) {
          assert.ok(presses < 20, `${id} can be reached with the Tab key`);
          await page.keyboard.press('Tab');
        }
      };
      await tabTo('new');
      await page.keyboard.press('Enter');
      await state(page, 'Image 1.');
      const before = await pixels(page);
      await tabTo('direction-1');
      for (let presses = 0; presses < 10; presses += 1) await page.keyboard.press('ArrowRight');
      await state(page, 'Image 1, moved.');
      assert.equal(
        await page.locator('#direction-1').getAttribute('aria-valuetext'),
        '1.0 standard deviations',
      );
      assert.notDeepEqual(await pixels(page), before);
      await tabTo('reset');
      await page.keyboard.press('Enter');
      await state(page, 'Image 1.');
      assert.deepEqual(await pixels(page), before);
      await page.locator('#seed').fill('-3');
      await page.keyboard.press('Enter');
      await state(page, 'Image 0.');
      assert.deepEqual(errors, []);
      for (const file of ['model/generator/weights.bin', 'export.json']) {
        await rm(join(directory, file));
        await page.reload();
        await state(page, `${file} cannot be loaded (HTTP status 404). Put all files`);
      }
    });

    test("lists the data's class names and matches coordinator sample --class", async (t) => {
      const data = join(await temporaryDirectory(t), 'photos');
      await writeImages(data);
      const exported = await trainAndExport(t, [
        '--recipe',
        fixture('any-images.mjs'),
        '--data',
        data,
        '--picture-size',
        '8',
      ]);
      const { page, errors } = await openPage(t, browser, exported.url);
      await state(page, 'Image 0 of class cat.');
      await page.locator('#class').selectOption('dog');
      await state(page, 'Image 0 of class dog.');
      const expected = bytesOf(await sampled(t, exported, 0, 8 * 8 * 3, ['--class', 'Dog']), 0, 3);
      assert.ok(new Set(expected).size > 10, 'an image of many levels');
      assertSame(await pixels(page), expected, 'dog');
      assert.deepEqual(errors, []);
    });

    test('corrects the operations that TensorFlow.js gets wrong, as workers do', async (t) => {
      // Both a negative axis of `cumsum` and a negative padding need a correction.
      const drawn = 'tf.cumsum(networks.generator(z).reshape([-1, 28, 28]), -2).div(28)';
      const cropped = `tf.pad(${drawn}, [[0, 0], [-2, 2], [0, 0]]).reshape([-1, 784])`;
      const recipe = await recipeFile(t, (tiny) =>
        tiny.replace(
          '({ networks, z }) => networks.generator(z)',
          `({ tf, networks, z }) => ${cropped}`,
        ),
      );
      const exported = await trainAndExport(t, ['--recipe', recipe]);
      const { page, errors } = await openPage(t, browser, exported.url);
      await state(page, 'Image 0.');
      assertSame(await pixels(page), bytesOf(await sampled(t, exported, 0, 784), -1, 1), 'image');
      assert.deepEqual(errors, []);
    });

    test('generates an image for a typed prompt and guidance like coordinator sample', async (t) => {
      const data = join(await temporaryDirectory(t), 'captioned');
      await writeCaptioned(data);
      const settings = '--recipe pictures --set width=8 --set drawingSteps=2'.split(' ');
      const exported = await trainAndExport(t, [...settings, '--data', data, '--learning-rate=1']);
      const { page, errors } = await openPage(t, browser, exported.url);
      await state(page, "Image 0 of 'black sea'.");
      await page.locator('#caption').fill('The green sky');
      await page.keyboard.press('Enter');
      await state(
        page,
        "Image 0 of 'the green sky', without words that the model has not learned (the).",
      );
      const expected = bytesOf(
        await sampled(t, exported, 0, 16 * 16 * 3, ['--prompt', 'green SKY!']),
        -2,
        3,
        2,
      );
      assertSame(await pixels(page), expected, 'green sky');
      await page.locator('#guidance').fill('50');
      await page.evaluate(`document.getElementById('state').textContent = ''`);
      await page.keyboard.press('Enter');
      await state(page, "Image 0 of 'the green sky'");
      const flags = ['--prompt', 'green sky', '--set', 'guidance=50'];
      const guided = bytesOf(await sampled(t, exported, 0, 16 * 16 * 3, flags), -2, 3, 2);
      assertSame(await pixels(page), guided, 'guided');
      assert.throws(() => assertSame(guided, expected, 'unguided'));
      assert.deepEqual(errors, []);
    });

    test(
      'shows colour images, with one slider per dimension of a small latent space',
      { skip: longOnly },
      async (t) => {
        const height = 4;
        const width = 2;
        const data = join(await temporaryDirectory(t), 'data');
        await mkdir(data);
        const header = Buffer.from([
          0,
          0,
          8,
          4,
          0,
          0,
          0,
          16,
          0,
          0,
          0,
          height,
          0,
          0,
          0,
          width,
          0,
          0,
          0,
          3,
        ]);
        await writeFile(
          join(data, 'train-images-idx4-ubyte'),
          Buffer.concat([header, Buffer.alloc(16 * height * width * 3, 200)]),
        );
        const recipe = await recipeFile(
          t,
          () => `export default {
        name: 'colours', batchSize: 4, epochs: 1, real: { shape: [${height}, ${width}, 3], range: [0, 1] },
        inputs: { u: { shape: [1], distribution: 'uniform' } },
        networks: { line: (tf) => tf.sequential({ layers: [tf.layers.dense({ name: 'line', inputShape: [${height}, ${width}, 3], units: 1 })] }) },
        phases: [{ name: 'fit', updates: 'line', inputs: ['real'], loss: ({ tf, networks, real }) => ({ loss: tf.mean(tf.square(networks.line(real))) }) }],
        optimizers: { line: { kind: 'sgd', learningRate: 0.01 } },
        generate: ({ tf, u }) => tf.add(tf.mul(tf.reshape(u, [-1, 1, 1, 1]), tf.tensor([0, 0, 1], [1, 1, 1, 3])), tf.zeros([u.shape[0], ${height}, ${width}, 3])),
      };`,
        );
        const { url } = await trainAndExport(t, ['--recipe', recipe, '--data', data]);
        const { page, errors } = await openPage(t, browser, url);
        await state(page, 'Image 0.');
        assert.equal(await page.locator('#directions input').count(), 1);
        const u = inputRows(
          { shape: [1], distribution: 'uniform' },
          1,
          streams.samples,
          0,
          0,
          1,
        )[0]!;
        const wanted = (blue: number): number[] =>
          bytesOf(Array.from({ length: height * width }, () => [0, 0, blue]).flat(), 0, 3);
        assertSame(await pixels(page), wanted(u), 'blue');
        // The slider moves a uniform number by three deviations, which is beyond its range on both
        // sides: it stays at the range's end.
        const ends: number[] = [];
        for (const end of ['-3', '3']) {
          await page.locator('#direction-1').fill(end);
          // The first time, the page says that it has to find the directions.
          await state(page, 'Image 0, moved.');
          ends.push((await pixels(page))[2]!);
        }
        assert.deepEqual(
          ends.toSorted((a, b) => a - b),
          [0, 255],
        );
        assert.deepEqual(errors, []);
      },
    );

    test('gives the probabilities of coordinator predict for a ResNet classifier', async (t) => {
      const folder = await temporaryDirectory(t);
      cacheIn(t, folder);
      const imageFile = (index: number): Buffer => {
        const image = new PNG({ width: 24 + index, height: 20 });
        image.data.forEach(
          (_, at) =>
            (image.data[at] = at % 4 === 3 ? 255 : at % 4 === index % 2 ? 220 : (at * 7) % 128),
        );
        return PNG.sync.write(image);
      };
      const names = Array.from(
        { length: 8 },
        (_, index) => `photos/${index % 2 === 0 ? 'red' : 'green'}/${index}.png`,
      );
      await writeFiles(folder, {
        ...Object.fromEntries(names.map((name, index) => [name, imageFile(index)])),
        'new.png': imageFile(21),
      });
      const sources = [
        '--data',
        join(folder, 'photos'),
        '--init-from',
        await writeTinyResNet(join(folder, 'resnet')),
      ];
      const { url, runDirectory } = await trainAndExport(t, [
        '--recipe',
        'resnet-classifier',
        ...sources,
      ]);
      const predictor = await loadPredictor(
        await loadTensorFlow({ backend: 'wasm' }),
        runDirectory,
      );
      const [{ prediction, probability }] = (await predictor.predict([
        join(folder, 'new.png'),
      ])) as [Prediction];
      await predictor.dispose();
      assert.equal(prediction, 'green');

      const { page, errors } = await openPage(t, browser, url);
      await state(page, 'Choose an image.');
      await page.getByLabel('Image', { exact: true }).setInputFiles(join(folder, 'new.png'));
      await state(page, `new.png is most likely green: ${(100 * probability!).toFixed(1)} %.`);
      assert.match((await page.locator('#about').textContent())!, /on wasm/);
      assert.deepEqual(await violations(page), []);
      await page
        .getByLabel('Image', { exact: true })
        .setInputFiles(join(folder, 'resnet/config.json'));
      await state(page, 'This browser cannot read config.json as an image.');
      assert.deepEqual(errors, []);
    });

    test("translates the visitor's image both ways, as coordinator predict does", async (t) => {
      const folder = await writeImagePairs(t);
      const args = ['--recipe', 'cyclegan', '--data', join(folder, 'domains'), ...tinyTranslation];
      const { url, runDirectory } = await trainAndExport(t, [...args, '--picture-size', '28x20']);
      const { page, errors } = await openPage(t, browser, url);
      await state(page, 'Choose an image.');
      assert.equal(page.workers().length, 1);
      const path = join(folder, 'new/odd.png');
      const assertSaves = async (...flags: string[]): Promise<void> => {
        const saving = page.waitForEvent('download', timeLimit);
        await page.getByRole('link', { name: 'Save the result' }).click();
        const wanted = await readPng(
          await predictImages(t, runDirectory, path, ...flags),
          'odd.png',
        );
        assert.ok(levelsApart(await readPng(await (await saving).path()), wanted) <= 1);
      };
      await page.locator('#source-file').setInputFiles(path);
      await assertSaves();
      await page.locator('#direction').selectOption('B to A');
      await assertSaves('--reverse');
      assert.match((await page.locator('#about').textContent())!, /on wasm/);
      assert.deepEqual(await violations(page), []);
      assert.deepEqual(errors, []);
    });

    test('points to the network files if the recipe generates nothing', async (t) => {
      const { url } = await trainAndExport(t, ['--recipe', fixture('tiny-classifier.mjs')]);
      const { page, errors } = await openPage(t, browser, url);
      await state(page, "The recipe 'tiny-classifier' generates no images.");
      assert.match(
        (await page.locator('#models').textContent())!,
        /tf\.loadLayersModel\('model\/\w+\/model\.json'\)/,
      );
      assert.equal(await page.locator('#drawing').isVisible(), false);
      assert.deepEqual(await violations(page), []);
      assert.deepEqual(errors, []);
    });
  },
);
