/**
 * Takes the pictures of the live page in docs/images, in the last tenth of a run like `npm start`'s: `npm run page:pictures`. Best on a machine
 * that does nothing else, since they show how fast it trains.
 */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import type { BrowserContextOptions } from 'playwright-core';
import { root, startRun } from '../e2e/harness.ts';
import { startBrowser } from './browser.ts';

const desktop = { viewport: { width: 1280, height: 900 } };
const pictures: Readonly<Record<string, BrowserContextOptions>> = {
  light: desktop,
  dark: { ...desktop, colorScheme: 'dark' },
  phone: { viewport: { width: 390, height: 844 }, isMobile: true, hasTouch: true },
};
const minutes = 60_000;
/** Lets the browser ignore the page's content security policy, which forbids to evaluate scripts: waiting for a condition does that. */
const bypassCSP = true;

test('pictures', async (t) => {
  const { scripts } = JSON.parse(await readFile(join(root, 'package.json'), 'utf8')) as { scripts: { start: string } };
  const run = await startRun(t, { args: scripts.start.split('coordinator.js ')[1]!.split(' '), patienceMs: 10 * minutes });
  const url = await run.metricsUrl();
  const browser = await startBrowser();
  t.after(() => browser.close());
  const page = await browser.newPage({ bypassCSP });
  await page.goto(url);
  await page.waitForFunction('document.querySelector("progress")?.position >= 0.9', undefined, { timeout: 10 * minutes, polling: 1000 });
  await page.close();
  // All at once: the run may end before one is taken after the other.
  const taking = Object.entries(pictures).map(async ([name, options]) => {
    const context = await browser.newContext({ ...options, bypassCSP });
    const picture = await context.newPage();
    await picture.goto(url);
    await picture.waitForFunction('document.querySelector("#pictures img")?.naturalWidth > 0');
    await picture.screenshot({ path: join(root, 'docs/images', `live-page-${name}.png`), fullPage: true });
    await context.close();
  });
  await Promise.all(taking);
  await run.completed();
});
