/** The line that an export prints for a network loads it in a page with plain TensorFlow.js. */
import assert from 'node:assert/strict';
import { copyFile, readFile, writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { after, before, describe, test, type TestContext } from 'node:test';
import { recipeNames } from '@lockstep/models';
import type { ExportedRun } from '@lockstep/outputs/export';
import type { Browser } from 'playwright-core';
import { exportModel } from '../../packages/coordinator/src/commands/exporting/export.ts';
import { noChromium, openPage, serve, startBrowser } from '../support/browser.ts';
import { longOnly } from '../support/form.ts';
import { root, temporaryDirectory } from '../support/harness.ts';
import { trainBare } from '../support/here.ts';
import { wasm } from '../support/numerics.ts';
import { gpt2s, writeRecipeData } from '../support/recipe-data.ts';

const brief = '--steps 1 --batch-size 2 --shards 1 --grid-every 0'.split(' ');
/** Llama is not exported for TensorFlow.js, and GPT-2 has the layers of `gpt`. */
const leftOut = ['llama', 'dpo', ...gpt2s];
/** The short form has stock layers and attention. */
const inShort = ['pix2pix', 'gpt'];

describe('the loading lines of an export', { skip: noChromium }, () => {
  let browser: Browser;
  before(async () => void (browser = await startBrowser()));
  after(() => browser.close());

  /** Returns the lines, after each has given a network with the exported weights. */
  async function assertLoads(t: TestContext, args: readonly string[]): Promise<string> {
    const { directory } = await trainBare(t, { backendOf: wasm, args: [...args, ...brief] });
    const to = join(await temporaryDirectory(t), 'export');
    await exportModel(['--run-dir', directory, '--to', to, '--log-level', 'error']);
    await copyFile(
      createRequire(import.meta.url).resolve('@tensorflow/tfjs/dist/tf.min.js'),
      join(to, 'tf.js'),
    );
    await writeFile(join(to, 'index.html'), '<script src="tf.js"></script>');
    const { page } = await openPage(t, browser, await serve(t, to));
    const run = JSON.parse(await readFile(join(to, 'export.json'), 'utf8')) as ExportedRun;
    for (const [name, path] of Object.entries(run.networks)) {
      const differing = await page.evaluate(`(async () => {
        await tf.setBackend('cpu');
        const { weights } = ${run.loading[name]};
        const { weightData, weightSpecs } = await tf.io.http('${path}').load();
        return Object.entries(tf.io.decodeWeights(weightData, weightSpecs))
          .filter(([name, stored]) => !weights.find((each) => each.originalName === name).read().equal(stored).all().dataSync()[0])
          .map(([name]) => name);
      })()`);
      assert.deepEqual(differing, [], name);
    }
    return Object.values(run.loading).join('\n');
  }

  for (const name of recipeNames.filter((each) => !leftOut.includes(each)))
    test(
      `load the networks of ${name}`,
      { skip: !inShort.includes(name) && longOnly },
      async (t) => {
        const lines = await assertLoads(t, [
          '--recipe',
          name,
          ...(await writeRecipeData(t)).argsFor(name),
        ]);
        if (['conv-gan', 'pix2pix', 'cyclegan'].includes(name))
          assert.doesNotMatch(lines, /import/);
      },
    );

  test("load layers of one's own through networks.js", async (t) => {
    assert.match(
      await assertLoads(t, ['--recipe', join(root, 'test/fixtures/own-layers.mjs')]),
      /networks\.js/,
    );
  });
});
