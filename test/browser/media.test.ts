/**
 * Music, sound and video in a real browser: the live page and the page beside an exported model
 * play them.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import type { Browser, Page } from 'playwright-core';
import { describeData } from '@lockstep/data';
import { exportModel } from '../../packages/coordinator/src/commands/exporting/export.ts';
import { media } from '../../packages/data/src/media/kinds.ts';
import { mediaOutputs } from '../../packages/outputs/src/media-outputs.ts';
import { longOnly } from '../support/form.ts';
import { eventually, start } from '../support/harness.ts';
import { trainHere } from '../support/here.ts';
import { writeRecipeData } from '../support/recipe-data.ts';
import { noChromium, openPage, serve, startBrowser, violations } from '../support/browser.ts';
import { wasm } from '../support/numerics.ts';

const allMedia = media.map((medium) => ({
  ...medium,
  ...mediaOutputs.find(({ kind }) => kind === medium.kind)!,
}));

const timeLimit = { timeout: 180_000 };

/**
 * Resolves once the browser has played some of the sound, or has decoded the animation, which has
 * several frames.
 */
async function plays(page: Page, selector: string, ending: 'wav' | 'gif'): Promise<void> {
  const element = page.locator(selector);
  await element.waitFor(timeLimit);
  const script = `document.querySelector('${selector}')`;
  if (ending === 'wav') {
    // A click lets a page begin a sound.
    await page.locator('h1').click();
    await page.evaluate(`${script}.play()`);
    await waitUntil(page, `${script}.currentTime > 0`);
  } else await waitUntil(page, `${script}.naturalWidth > 0 && /\\.gif|^blob:/.test(${script}.src)`);
}

/** The pages forbid `eval`, which Playwright's own waiting needs. */
async function waitUntil(page: Page, condition: string): Promise<void> {
  while (!(await page.evaluate<boolean>(condition)))
    await page.evaluate('new Promise(requestAnimationFrame)');
}

describe('media in a browser', { skip: noChromium, concurrency: false, timeout: 900_000 }, () => {
  let browser: Browser;
  before(async () => void (browser = await startBrowser()));
  after(() => browser?.close());

  for (const { kind, defaultRecipe, previewEnding, nouns } of allMedia)
    // The pages play music as they play sound.
    test(kind, { skip: kind === 'music' && longOnly }, async (t) => {
      const args = [
        '--recipe',
        defaultRecipe,
        ...(await writeRecipeData(t)).argsFor(defaultRecipe),
        ...'--steps 2 --batch-size 2 --shards 1'.split(' '),
      ];
      const run = await trainHere(t, { backendOf: wasm, args });
      const watching = start(t, 'coordinator', ['watch', '--run-dir', run.directory]);
      const live = await openPage(
        t,
        browser,
        await eventually(
          watching,
          'an address',
          () => /Live page at (\S+)/.exec(watching.output())?.[1],
        ),
      );
      await plays(
        live.page,
        previewEnding === 'wav' ? '#images audio' : '#images img',
        previewEnding,
      );
      assert.equal(await live.page.locator('#images-title').textContent(), 'Samples');
      assert.deepEqual([await violations(live.page), live.errors], [[], []]);

      const directory = join(run.directory, 'export');
      await exportModel(['--run-dir', run.directory, '--to', directory, '--log-level', 'error']);
      const { page, errors } = await openPage(t, browser, await serve(t, directory));
      await page
        .locator('#state', { hasText: `The ${nouns.sample} with the seed 0` })
        .waitFor(timeLimit);
      await plays(
        page,
        previewEnding === 'wav' ? '#media-sound' : '#media-animation',
        previewEnding,
      );
      const [download] = await Promise.all([
        page.waitForEvent('download', timeLimit),
        page.locator('#media-file').click(),
      ]);
      await download.saveAs(join(directory, 'saved', download.suggestedFilename()));
      assert.equal((await describeData(join(directory, 'saved'))).why, `1 ${nouns.source}`);
      assert.deepEqual([await violations(page), errors], [[], []]);
    });
});
