/**
 * How long Chromium takes to load `stylegan` and `pictures`, and for one image: in ONNX Runtime,
 * and in the exported page of TensorFlow.js. A measurement and no test:
 * `npm test -- test/onnx/browser-times.ts`. It reads processor time, so other programs disturb it
 * little.
 */
import { symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import type { Browser, Page } from 'playwright-core';
import { serve, startBrowser } from '../support/browser.ts';
import { bins } from '../support/harness.ts';
import { trainHere } from '../support/here.ts';
import { wasm } from '../support/numerics.ts';
import { writeRecipeData } from '../support/recipe-data.ts';
import { outputOf, runtimeModules } from './runtimes.ts';

const loads = 3;
const samples = 3;

/** What a browser does to load a model and to make an image, as scripts of a page. */
interface Way {
  readonly page: string;
  readonly load: (page: Page) => Promise<unknown>;
  readonly sample: string;
}

const ways: Readonly<Record<string, Way>> = {
  onnx: {
    page: 'example.json',
    load: (page) =>
      page.evaluate(`(async () => {
        const ort = await import('./node_modules/onnxruntime-web/dist/ort.wasm.min.mjs');
        const session = await ort.InferenceSession.create('model.onnx');
        const { inputs } = await (await fetch('example.json')).json();
        const first = ({ type, data, dims }) => new ort.Tensor(type, data.slice(0, data.length / dims[0]), dims.with(0, 1));
        const feeds = Object.fromEntries(Object.entries(inputs).map(([name, input]) => [name, first(input)]));
        globalThis.sample = async () => void (await session.run(feeds));
      })()`),
    sample: 'sample()',
  },
  // This page shows its first image as soon as it has loaded.
  tfjs: {
    page: '',
    load: (page) => page.locator('#state', { hasText: 'Image 0' }).waitFor({ timeout: 600_000 }),
    sample: 'document.getElementById("new").click()',
  },
};

/**
 * The seconds of processor time in all threads of the page's process: until it has loaded, until
 * its first image, and for one more.
 */
async function timesOf(
  browser: Browser,
  url: string,
  { page: name, load, sample }: Way,
): Promise<number[]> {
  const page = await (await browser.newContext()).newPage();
  const session = await page.context().newCDPSession(page);
  await page.goto(url + name);
  await session.send('Performance.enable');
  const seconds = async (): Promise<number> =>
    (await session.send('Performance.getMetrics')).metrics.find(
      (metric) => metric.name === 'ProcessTime',
    )!.value;
  await load(page);
  const marks = [await seconds()];
  for (let count = 0; count < samples; count += 1) {
    await page.evaluate(sample);
    marks.push(await seconds());
  }
  await page.context().close();
  return [
    marks[0]!,
    marks[1]!,
    Math.min(...marks.slice(1).map((mark, index) => mark - marks[index]!)),
  ];
}

async function measure(t: TestContext, flags: string): Promise<void> {
  const { folder, argsOf } = await writeRecipeData(t);
  const { directory } = await trainHere(t, {
    backendOf: wasm,
    args: argsOf(`${flags} --data photos --steps 2 --batch-size 2 --shards 1 --grid-every 0`),
  });
  const browser = await startBrowser();
  t.after(() => browser.close());
  for (const [format, way] of Object.entries(ways)) {
    const to = join(folder, format);
    await outputOf(
      process.execPath,
      bins.coordinator,
      'export',
      '--run-dir',
      directory,
      '--format',
      format,
      '--to',
      to,
    );
    await symlink(runtimeModules, join(to, 'node_modules'));
    const url = await serve(t, to);
    const all: number[][] = [];
    for (let count = 0; count < loads; count += 1) all.push(await timesOf(browser, url, way));
    const [load, first, next] = [0, 1, 2].map((index) =>
      Math.min(...all.map((times) => times[index]!)).toFixed(3),
    );
    t.diagnostic(
      `${format}: loaded after ${load} s, ${format === 'onnx' ? `first image after ${first} s` : 'with an image'}, next image ${next} s`,
    );
  }
}

test('measures ONNX StyleGAN at 64 x 64 in a browser', (t) =>
  measure(t, '--recipe stylegan --init-from resnet --picture-size 64'));
test('measures the ONNX diffusion model at 32 x 32 in a browser', (t) =>
  measure(t, '--recipe pictures --picture-size 32'));
