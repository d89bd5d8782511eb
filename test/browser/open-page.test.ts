/**
 * A live page that stays open in a real browser while its run goes back, is replaced or falls silent,
 * and beside many other pages and runs.
 */
import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import type { Browser, Page } from 'playwright-core';
import { writtenRun } from '../../packages/coordinator/src/reporting/live/testing.ts';
import { createCurveStore } from '../../packages/coordinator/src/storage/run/curve-store.ts';
import {
  decodeHistory,
  encodeHistory,
} from '../../packages/coordinator/src/storage/run/history-file.ts';
import { isSideways, noChromium, openPage, startBrowser } from '../support/browser.ts';
import { needsSignals, stopWith, temporaryDirectory } from '../support/harness.ts';
import { cacheIn, trainHere } from '../support/here.ts';
import { wasm } from '../support/numerics.ts';
import { hasImage, isDrawn, length, shows, startWatch, stepOf, until } from './live-page.ts';

/** The file that the browser has for the image on the page, which may be from its cache. */
const shownFile = async (page: Page): Promise<Buffer> =>
  Buffer.from(
    await page.evaluate<number[]>(`(async () => {
      const image = document.querySelector('#images img');
      return [...new Uint8Array(await (await fetch(image.src)).arrayBuffer())];
    })()`),
  );

/** Gives the history of step 4 a speed of 0 up to step 20, as if the run had outrun its checkpoint. */
async function saveLaterSpeed(path: string): Promise<void> {
  const speed = createCurveStore();
  for (let step = 4; step <= 20; step += 1) speed.add(step, { imagesPerSecond: 0 });
  const history = decodeHistory(await readFile(path, 'utf8'))!;
  await writeFile(path, encodeHistory({ ...history, speed: speed.save() }));
}

describe('an open live page', { skip: noChromium, concurrency: false, timeout: 300_000 }, () => {
  let browser: Browser;
  before(async () => void (browser = await startBrowser()));
  after(() => browser?.close());

  test('shows nothing of a discarded attempt, or of the run before', async (t) => {
    const args = [...length, '--steps', '8'];
    const { directory } = await trainHere(t, { backendOf: wasm, args });
    const { watch, url } = await startWatch(t, [directory]);
    const { page } = await openPage(t, browser, url);
    await until(page, 'images', () => hasImage(page));
    const discarded = await shownFile(page);
    await page.locator('#step').press('ArrowLeft');
    assert.equal(await page.locator('#step-shown').textContent(), '6');
    await saveLaterSpeed(join(directory, 'checkpoints/step-000004/history.json'));
    const back = '--resume --step 4 --learning-rate-factor 0.1'.split(' ');
    await trainHere(t, { directory, args: back });
    const grid = await readFile(join(directory, 'grids/step-000008.png'));
    assert.notDeepEqual(grid, discarded);
    await until(page, 'the new grid', async () => grid.equals(await shownFile(page)));
    const speed = page.getByRole('img', { name: /^Images per second from step 4 on/ });
    await until(page, 'the new speed', async () => {
      const label = (await speed.getAttribute('aria-label'))!;
      return Number(/[\d,.]+$/.exec(label)![0].replaceAll(',', '')) > 0;
    });

    const folder = await temporaryDirectory(t);
    cacheIn(t, folder);
    const data = join(folder, 'homes.csv');
    const target = 'Größe <b>€</b> 価格';
    const rows = Array.from({ length: 60 }, (_, row) => `${(row * 7) % 11},${(row * 13) % 70}.5`);
    await writeFile(data, [`rooms,${target}`, ...rows, ''].join('\n'));
    const table = await trainHere(t, {
      backendOf: wasm,
      args: ['--recipe', 'numbers', '--data', data, '--target', target, '--steps', '3'],
    });
    await stopWith(watch, 'SIGTERM', 0);
    await startWatch(t, [table.directory, '--metrics-port', new URL(url).port]);
    await shows(page, 'Finished: All 3 steps');
    assert.equal(await page.locator('#images-section').isVisible(), false);
    assert.equal(await page.locator('#images img[src]').count(), 0);
    const [curves, main] = await Promise.all(
      ['#curves-section', 'main'].map((part) => page.locator(part).boundingBox()),
    );
    assert.equal(curves!.width, main!.width);
    assert.equal(await page.locator('.chart', { hasText: target }).count(), 2);
    assert.doesNotMatch(await page.locator('main').innerText(), /predict_/);
  });

  test(
    'reports a worker that is back, and a server that is silent',
    { skip: needsSignals },
    async (t) => {
      const run = await writtenRun(t);
      await run.event('worker-left', { worker: 'a', reason: 'its connection was lost' });
      await run.event('worker-joined', { worker: 'a', host: 'h', device: 'CPU' });
      const { watch, url } = await startWatch(t, [run.path]);
      const { page } = await openPage(t, browser, url);
      /** Without new steps, the run would soon count as killed. */
      const train = (): Promise<void> =>
        until(page, 'training', async () => {
          await run.losses(1, 1);
          return (await page.locator('#state').innerText()) === 'Training';
        });
      await train();
      assert.match(await page.locator('#trouble').innerText(), /was lost\. It has joined again\.$/);
      watch.child.kill('SIGSTOP');
      try {
        await shows(page, 'No answer from the coordinator.');
        assert.match(await page.title(), /^No sign of life/);
        assert.equal(await page.locator('#stalled').isVisible(), false);
      } finally {
        watch.child.kill('SIGCONT');
      }
      await train();
    },
  );

  test('stays up to date in eight tabs, and says why a viewer is refused', async (t) => {
    const run = await writtenRun(t);
    await run.losses(1, 1);
    const { url } = await startWatch(t, [run.path]);
    const others = new AbortController();
    t.after(() => others.abort());
    // An answer that nothing refers to would be closed.
    const viewers = await Promise.all(
      Array.from({ length: 16 }, () => fetch(`${url}events`, { signal: others.signal })),
    );
    const { page } = await openPage(t, browser, url);
    await shows(page, 'Refused: too many pages are open; close one');
    assert.ok(viewers.every(({ ok }) => ok));
    others.abort();
    const tabs = [page];
    const reach = (tab: Page, step: number): Promise<void> =>
      until(tab, `step ${step}`, async () => (await stepOf(tab)) === step);
    await reach(page, 1);
    while (tabs.length < 8) {
      const tab = await page.context().newPage();
      await tab.goto(url);
      await reach(tab, 1);
      tabs.push(tab);
    }
    for (const step of [2, 3]) {
      await run.losses(step, step);
      for (const tab of tabs) await reach(tab, step);
      await tabs.pop()!.close();
    }
  });

  test('tells eight runs apart, with images and texts, and cuts off no label', async (t) => {
    const runs = await Promise.all(Array.from({ length: 8 }, () => writtenRun(t)));
    for (const run of runs) for (const step of [1, 1_000_000]) await run.losses(step, step);
    await runs[0]!.grid(1);
    await runs[1]!.text(1, 'once');
    const { url } = await startWatch(
      t,
      runs.map(({ path }) => path),
    );
    const { page } = await openPage(t, browser, url, { viewport: { width: 390, height: 844 } });
    await page.locator('.chart canvas').first().waitFor();
    await until(page, 'a curve', () => isDrawn(page));
    assert.equal(await page.locator('#images-title').textContent(), 'Samples');
    const colours = await page.evaluate<string[]>(`[
      ...document.querySelector('.chart').querySelectorAll('.swatch'),
    ].map((swatch) => getComputedStyle(swatch).borderTopColor)`);
    assert.equal(new Set(colours).size, 8);
    const reachesEdge = await page.evaluate<boolean>(`(() => {
      const canvas = document.querySelector('.chart canvas');
      const edge = canvas.getContext('2d').getImageData(canvas.width - 3, 0, 3, canvas.height);
      return edge.data.some((level) => level > 0);
    })()`);
    assert.equal(reachesEdge, false);
    assert.equal(await isSideways(page), false);
  });
});
