/**
 * Makes the images of the live page, the exported page and the timeline in docs/images:
 * `npm run page:images`. Best on a machine that does nothing else, since they show how fast it
 * trains.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import type { BrowserContextOptions } from 'playwright-core';
import {
  pauseVariable,
  root,
  start,
  startRun,
  temporaryDirectory,
  tinyRecipe,
} from '../support/harness.ts';
import { serve, startBrowser } from '../support/browser.ts';

const desktop = { viewport: { width: 1280, height: 900 } };
const variants: Readonly<Record<string, BrowserContextOptions>> = {
  light: desktop,
  phone: { viewport: { width: 390, height: 844 }, isMobile: true, hasTouch: true },
};
const minutes = 60_000;
/**
 * Lets the browser ignore the page's content security policy, which forbids to evaluate scripts:
 * waiting for a condition does that.
 */
const bypassCSP = true;

const imagePath = (name: string): string => join(root, 'docs/images', name);

test("takes the manual's screenshots of the live page and the model's demo page", async (t) => {
  const { scripts } = JSON.parse(await readFile(join(root, 'package.json'), 'utf8')) as {
    scripts: { start: string };
  };
  // As in a fresh clone, whatever is installed here.
  const args = [...scripts.start.split('coordinator.js ')[1]!.split(' '), '--backend', 'wasm'];
  const run = await startRun(t, { args, timeoutMs: 10 * minutes });
  const url = await run.metricsUrl();
  const browser = await startBrowser();
  t.after(() => browser.close());
  const page = await browser.newPage({ bypassCSP });
  await page.goto(url);
  await page.waitForFunction('document.querySelector("progress")?.position >= 0.8', undefined, {
    timeout: 10 * minutes,
    polling: 1000,
  });
  await page.close();
  // All at once: the run may end before one is taken after the other.
  const taking = Object.entries(variants).map(async ([name, options]) => {
    const context = await browser.newContext({ ...options, bypassCSP });
    const image = await context.newPage();
    await image.goto(url);
    await image.waitForFunction('document.querySelector("#images img")?.naturalWidth > 0');
    await image.screenshot({ path: imagePath(`live-page-${name}.png`), fullPage: true });
    await context.close();
  });
  await Promise.all(taking);
  await run.completed();

  const directory = join(await temporaryDirectory(t), 'export');
  const exporting = start(t, 'coordinator', [
    'export',
    '--run-dir',
    run.directory,
    '--to',
    directory,
  ]);
  assert.equal((await exporting.exited).code, 0, exporting.output());
  const exported = await browser.newPage({ viewport: { width: 960, height: 600 } });
  await exported.goto(await serve(t, directory));
  await exported.locator('#class').selectOption('3');
  await exported.locator('#state', { hasText: 'of class 3.' }).waitFor();
  await exported.locator('#direction-1').waitFor();
  await exported.screenshot({ path: imagePath('drawing-page.png'), fullPage: true });
});

/** Starts a run whose workers, by name, sleep so many milliseconds in each loss. */
async function startSleepers(
  t: TestContext,
  pausesMs: Readonly<Record<string, number>>,
  args: readonly string[],
) {
  const count = String(Object.keys(pausesMs).length);
  const run = await startRun(t, {
    args: [
      '--workers',
      count,
      '--shards',
      count,
      '--batch-size',
      '20',
      '--grid-every',
      '0',
      ...args,
    ],
  });
  const connect = ['--connect', await run.endpoint(), '--backend', 'wasm', '--recipe', tinyRecipe];
  for (const [name, ms] of Object.entries(pausesMs))
    start(t, 'worker', [...connect, '--name', name], { [pauseVariable]: String(ms) });
  return run;
}

test("takes the manual's screenshot of a straggler on the live page", async (t) => {
  const run = await startSleepers(t, { 'node-0': 40, 'node-1': 70, 'node-2': 40, 'node-3': 40 }, [
    '--steps',
    '80',
  ]);
  const browser = await startBrowser();
  t.after(() => browser.close());
  const page = await browser.newPage(desktop);
  await page.goto(await run.metricsUrl());
  const workers = page.locator('#workers-section', { hasText: 'it computes longer' });
  await workers.screenshot({ path: imagePath('live-page-straggler.png'), timeout: minutes });
  await run.completed();
});

test("draws the manual's timeline of a run with a slow worker", async (t) => {
  const run = await startSleepers(t, { quick: 5, slow: 9 }, ['--steps', '40', '--trace']);
  await run.completed();
  const plot = [
    join(root, 'scripts/timeline-image.mjs'),
    join(run.directory, 'trace.json'),
    '30',
    '31',
  ];
  await writeFile(imagePath('timeline.svg'), execFileSync(process.execPath, plot));
});
