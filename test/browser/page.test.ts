/**
 * The live page in a real browser: with a token, while a run waits or fails, after its end, and for
 * everybody. page-of-a-run.test.ts has a run that trains.
 */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, describe, test, type TestContext } from 'node:test';
import type { Browser, Page } from 'playwright-core';
import { runaway } from '../support/exit-codes.ts';
import {
  endless,
  eventually,
  pauseVariable,
  start,
  startRun,
  startWorker,
  stopWith,
  temporaryDirectory,
  tinyRecipe,
  within,
} from '../support/harness.ts';
import { trainHere } from '../support/here.ts';
import { startProxy } from '../support/proxy.ts';
import { spawnOne } from '../support/scenarios.ts';
import {
  focused,
  isSideways,
  noChromium,
  openPage,
  startBrowser,
  violations,
} from '../support/browser.ts';
import {
  hasImage,
  isDrawn,
  length,
  timeLimit,
  shows,
  speedOf,
  startWatch,
  until,
} from './live-page.ts';

const stepShown = (address: string | null): number => Number(/step-(\d+)/.exec(address!)![1]);

describe('live page', { skip: noChromium, concurrency: false, timeout: 300_000 }, () => {
  let browser: Browser;
  before(async () => void (browser = await startBrowser()));
  after(() => browser?.close());

  test('the printed token link works once, and that browser keeps access', async (t) => {
    const file = join(await temporaryDirectory(t), 'metrics.token');
    await writeFile(file, 'a-token-of-some-length\n', { mode: 0o600 });
    const run = await startRun(t, {
      args: [...length, ...spawnOne, ...endless, '--metrics-token', file],
    });
    const url = await run.metricsUrl();
    const link = await eventually(
      run,
      'its link',
      () => /Live page at (\S+)/.exec(run.output())?.[1],
    );
    const { page, errors } = await openPage(t, browser, link);
    assert.equal(page.url(), `${url}/`);
    await shows(page, 'Training');
    await until(page, 'images', () => hasImage(page));
    await page.reload();
    await shows(page, 'Training');
    assert.deepEqual(errors, []);
    assert.equal(await page.evaluate('document.cookie'), '');
    const { page: other } = await openPage(t, browser, link);
    assert.match((await other.textContent('body'))!, /a token is needed/);
  });

  test('draws a curve of a single point', async (t) => {
    const { directory } = await trainHere(t, { args: [...length, '--steps', '1'] });
    const { url } = await startWatch(t, ['--run-dir', directory]);
    const { page, errors } = await openPage(t, browser, url);
    await page.locator('.chart canvas').first().waitFor(timeLimit);
    await until(page, 'a point', () => isDrawn(page));
    assert.deepEqual(errors, []);
  });

  test('shows which workers a run waits for, and why it failed', async (t) => {
    const recipe = join(await temporaryDirectory(t), 'runaway.mjs');
    const hang = 'if (process.env.RECIPE_HANGS) await new Promise(() => {});';
    await writeFile(recipe, `${hang}\n${runaway}`);
    const run = await startRun(t, {
      args: ['--recipe', recipe, '--steps', '100', '--shards', '1', '--workers', '1'],
    });
    const { page } = await openPage(t, browser, await run.metricsUrl());
    await shows(page, 'Waiting for 1 of 1 workers');
    assert.match((await page.locator('#state').textContent())!, /^Waiting for/);
    const flags = ['--connect', await run.endpoint(), '--backend', 'jit', '--recipe', recipe];
    const unready = start(t, 'worker', flags, { RECIPE_HANGS: '1' });
    await shows(page, 'preparing: ');
    assert.equal(await page.locator('#figures dt:text("Workers") + dd').textContent(), '0 of 1');
    unready.child.kill('SIGKILL');
    await startWorker(t, run, ['--recipe', recipe]);
    await shows(page, 'Failed: The loss of step');
    assert.match((await page.locator('#state').textContent())!, /--learning-rate/);
    await within(run, 'its end', run.exited);
    // What a page shows of a run that has ended stays, whether anybody answers or not.
    await page.waitForRequest('**/events', timeLimit);
    assert.match((await page.locator('#state').textContent())!, /^Failed: /);
  });

  test('keeps the last images after the coordinator exits, even in a hidden tab', async (t) => {
    const run = await startRun(t, {
      args: [...length, '--workers', '1', '--steps', '60'],
    });
    const { page } = await openPage(t, browser, await run.metricsUrl());
    await shows(page, 'Waiting for');
    const worker = ['--connect', await run.endpoint(), '--backend', 'jit', '--recipe', tinyRecipe];
    start(t, 'worker', worker, { [pauseVariable]: '30' });
    await until(page, 'images', () => hasImage(page));
    // As a browser does with a tab in the background.
    await page.evaluate(
      'void (globalThis.requestAnimationFrame = (draw) => (globalThis.drawLater = draw))',
    );
    const { imagesPerSecond } = await run.completed();
    assert.match(run.output(), /To see its curves: .* watch --run-dir /);
    assert.notEqual(await page.getAttribute('#images img', 'src').then(stepShown), 60);
    await page.evaluate('drawLater()');
    assert.equal(await page.getAttribute('#images img', 'src').then(stepShown), 60);
    await until(page, 'the last images', () => hasImage(page));
    await shows(page, 'Finished: All 60 steps are done.');
    assert.equal(await speedOf(page), Math.round(imagesPerSecond!));
  });

  // What the page is told of them is in test/lifecycle/stragglers.test.ts too.
  test('shows stragglers with their cause, and quarantined workers', async (t) => {
    // Three of five decide what is usual.
    const shape = ['--shards', '5', '--batch-size', '20', '--grid-every', '0', ...endless];
    const run = await startRun(t, { args: [...shape, '--workers', '5', '--carrier', 'inline'] });
    const endpoint = await run.endpoint();
    const slow = await startProxy(t, endpoint);
    slow.set({ delayMs: 500 });
    const join = (name: string, to: string, environment = {}) =>
      start(
        t,
        'worker',
        ['--connect', to, '--name', name, '--backend', 'jit', '--recipe', tinyRecipe],
        environment,
      );
    const defaultNames = ['a', 'b', 'c'];
    for (const name of defaultNames) join(name, endpoint);
    join('computes-long', endpoint, { [pauseVariable]: '1500' });
    join('far-away', slow.endpoint);
    const { page } = await openPage(t, browser, await run.metricsUrl());
    const note = (name: string): Promise<string | null> =>
      page
        .locator('#workers tr', { has: page.getByText(name, { exact: true }) })
        .locator('td')
        .last()
        .textContent();
    for (const [name, logged] of [
      ['computes-long', /^(In quarantine\. )?\d+ ms late: it computes longer$/],
      ['far-away', /^(In quarantine\. )?\d+ ms late: its messages take longer$/],
    ] as const)
      await until(page, name, async () => logged.test((await note(name)) ?? ''));
    // On a busy machine, any worker is late for a moment.
    for (const name of defaultNames)
      await until(page, `no note on ${name}`, async () => (await note(name)) === '');
    // On a busy machine, only the slower of the two may be beaten often enough.
    await page.locator('#workers', { hasText: /In quarantine\. \d+ ms late: / }).waitFor(timeLimit);
    // Events come from the run's file, which may be behind the table of workers.
    await page
      .locator('#events', { hasText: /Worker (computes-long|far-away) is in quarantine: / })
      .waitFor(timeLimit);
    run.child.kill('SIGTERM');
    await within(run, 'its end', run.exited);
  });

  test('is served for finished runs by coordinator watch', async (t) => {
    const { directory } = await trainHere(t, { args: [...length, '--steps', '40'] });
    for (const [runs, count] of [
      [[directory], 1],
      [[directory, directory], 2],
    ] as const) {
      const { watch, url } = await startWatch(t, ['--run-dir', ...runs]);
      await (count === 1 ? oneRun : severalRuns)(t, browser, url);
      await stopWith(watch, 'SIGTERM', 0);
    }
  });
});

async function oneRun(t: TestContext, browser: Browser, url: string): Promise<void> {
  for (const colorScheme of ['light', 'dark'] as const) {
    const { page, errors } = await openPage(t, browser, url, { colorScheme });
    await shows(page, 'Finished: All 40 steps are done.');
    await until(page, 'a curve', () => isDrawn(page));
    await page.getByRole('img', { name: /^Images per second from step/ }).waitFor(timeLimit);
    assert.deepEqual(await violations(page), [], colorScheme);
    assert.deepEqual(errors, []);
  }
  const phone = await openPage(t, browser, url, {
    viewport: { width: 390, height: 844 },
    isMobile: true,
    hasTouch: true,
  });
  await shows(phone.page, 'Finished');
  await until(phone.page, 'a curve', () => isDrawn(phone.page));
  assert.equal(await isSideways(phone.page), false);
  await scrubs(phone.page);
}

/** Goes from the newest images to earlier ones and back, by keyboard alone. */
async function scrubs(page: Page): Promise<void> {
  const shown = async (): Promise<string> =>
    (await page.locator('#images img').getAttribute('src'))!.split('?')[0]!;
  assert.equal(await shown(), 'grids/0/step-000040.png');
  for (let presses = 0; (await focused(page)) !== 'step'; presses += 1) {
    assert.ok(presses < 20, 'the scrubber can be reached with the Tab key');
    await page.keyboard.press('Tab');
  }
  for (const [key, step] of [
    ['ArrowLeft', 38],
    ['Home', 2],
    ['ArrowRight', 4],
    ['End', 40],
  ] as const) {
    await page.keyboard.press(key);
    assert.equal(await shown(), `grids/0/step-0000${String(step).padStart(2, '0')}.png`, key);
    assert.equal(await page.locator('#step').getAttribute('aria-valuetext'), `step ${step}`);
  }
}

async function severalRuns(t: TestContext, browser: Browser, url: string): Promise<void> {
  const { page, errors } = await openPage(t, browser, url);
  await shows(page, '2 of 2 runs have ended.');
  await until(page, 'a curve', () => isDrawn(page));
  assert.equal(await page.locator('#runs tr').count(), 2);
  assert.equal(await page.locator('#images figure').count(), 2);
  assert.equal(
    await page.locator('.chart-group').first().locator('.chart:visible .swatch').count(),
    4,
  );
  assert.equal(
    await page.locator('.chart', { hasText: 'D(x)' }).locator('.name').textContent(),
    'Discriminator',
  );
  assert.deepEqual(await violations(page), []);
  assert.deepEqual(errors, []);
}
