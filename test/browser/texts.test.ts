/**
 * What a model of text writes, in a real browser: on the live page, and on the page beside an
 * exported model.
 */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import type { Browser } from 'playwright-core';
import { eventually, root, start } from '../support/harness.ts';
import { trainHere } from '../support/here.ts';
import { noChromium, openPage, serve, startBrowser, violations } from '../support/browser.ts';
import { wasm } from '../support/numerics.ts';
import { startWatch } from './live-page.ts';

const training = '--steps 20 --grid-every 10'.split(' ');
const recipe = [
  '--recipe',
  join(root, 'test/fixtures/tiny-text.mjs'),
  '--data',
  join(root, 'test/fixtures/tiny-text-data.mjs'),
];
const timeLimit = { timeout: 60_000 };

describe('texts in a browser', { skip: noChromium, concurrency: false, timeout: 300_000 }, () => {
  let browser: Browser;
  before(async () => void (browser = await startBrowser()));
  after(() => browser?.close());

  test('the live page shows the newest generated texts, and earlier ones by slider', async (t) => {
    const run = await trainHere(t, { backendOf: wasm, args: [...training, ...recipe] });
    await run.completed();
    const texts = await Promise.all(
      ['10', '20'].map((step) =>
        readFile(join(run.directory, `texts/step-0000${step}.txt`), 'utf8'),
      ),
    );
    const { watch, url } = await startWatch(t, ['--run-dir', run.directory]);
    const { page, errors } = await openPage(t, browser, url);
    const shows = (text: string): Promise<unknown> =>
      eventually(
        watch,
        'the text',
        async () => (await page.locator('#images pre').textContent(timeLimit)) === text,
      );
    await shows(texts[1]!);
    assert.equal(await page.locator('#images-title').textContent(), 'Texts');
    await page.locator('#step').focus();
    await page.keyboard.press('Home');
    await shows(texts[0]!);
    await page.keyboard.press('End');
    await shows(texts[1]!);
    assert.deepEqual(await violations(page), []);
    assert.deepEqual(errors, []);
  });

  test('the demo page generates the same text as coordinator sample, and can be stopped', async (t) => {
    const run = await trainHere(t, { backendOf: wasm, args: [...training, ...recipe] });
    await run.completed();
    const directory = join(run.directory, 'export');
    const exporting = start(t, 'coordinator', [
      'export',
      '--run-dir',
      run.directory,
      '--to',
      directory,
    ]);
    assert.deepEqual(await exporting.exited, { code: 0, signal: null }, exporting.output());
    const options = ['--prompt', 'Row, ü', '--length', '30', '--seed', '3'];
    const sampling = start(t, 'coordinator', ['sample', '--run-dir', run.directory, ...options]);
    assert.deepEqual(await sampling.exited, { code: 0, signal: null }, sampling.output());
    const wanted = await readFile(join(run.directory, 'samples/step-000020-seed-3/0.txt'), 'utf8');

    const { page, errors } = await openPage(t, browser, await serve(t, directory));
    const says = (text: string): Promise<void> =>
      page.locator('#state', { hasText: text }).waitFor(timeLimit);
    await says('Say how the text begins');
    for (const [field, value] of [
      ['prompt', 'Row, ü'],
      ['length', '30'],
      ['text-seed', '3'],
    ] as const)
      await page.locator(`#${field}`).fill(value);
    await page.getByRole('button', { name: 'Write' }).click();
    await says('Text 3: 30 tokens.');
    assert.equal(`${await page.locator('#text').textContent()}\n`, wanted);
    // Once more, it is the next text.
    await page.getByRole('button', { name: 'Write' }).click();
    await says('Text 4: 30 tokens.');
    assert.notEqual(`${await page.locator('#text').textContent()}\n`, wanted);
    await page.locator('#length').fill('60000');
    await page.getByRole('button', { name: 'Write' }).click();
    await page.getByRole('button', { name: 'Stop' }).click();
    await says('Text 4: ');
    assert.deepEqual(await violations(page), []);
    assert.deepEqual(errors, []);
  });
});
