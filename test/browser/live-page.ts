/** What the tests of the live page share: flags of their runs, and questions to a page. */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import type { Page } from 'playwright-core';
import { eventually, start } from '../support/harness.ts';

export const length = [
  '--shards',
  '2',
  '--batch-size',
  '16',
  '--grid-every',
  '2',
  '--checkpoint-every',
  '4',
];
/** Longest wait for something to appear in the browser. */
export const timeLimit = { timeout: 60_000 };

/** Starts `coordinator watch`, and waits for its address. */
export async function startWatch(t: TestContext, args: readonly string[]) {
  const watch = start(t, 'coordinator', ['watch', ...args]);
  const url = await eventually(
    watch,
    'an address',
    () => /Live page at (\S+)/.exec(watch.output())?.[1],
  );
  return { watch, url };
}

export const numberIn = (text: string | null): number => Number(text!.replaceAll(',', ''));
/** The speed in the page's header. */
export const speedOf = async (page: Page): Promise<number> =>
  numberIn(await page.locator('#figures dt:has-text("per second") + dd').textContent());
export const stepOf = async (page: Page): Promise<number> =>
  Number(
    (await page.locator('#figures dd').first().textContent())!.split(' ')[0]!.replaceAll(',', ''),
  );
export const shows = (page: Page, text: string): Promise<void> =>
  page.locator('#state', { hasText: text }).waitFor(timeLimit);
// Programs for the browser are text: its names are not known to these types.
export const isDrawn = (page: Page): Promise<boolean> =>
  page.evaluate<boolean>(`(() => {
    const canvas = document.querySelector('.chart canvas');
    // Read from a copy: of a canvas that is read often, Chromium warns.
    const copy = new OffscreenCanvas(canvas.width, canvas.height).getContext('2d', { willReadFrequently: true });
    copy.drawImage(canvas, 0, 0);
    const { data } = copy.getImageData(0, 0, canvas.width, canvas.height);
    // Lines are blue or orange, in both themes; everything else on the canvas is grey.
    for (let at = 0; at < data.length; at += 4) if (data[at + 3] > 200 && Math.abs(data[at + 2] - data[at]) > 80) return true;
    return false;
  })()`);
export const hasImage = (page: Page): Promise<boolean> =>
  page.evaluate<boolean>(`document.querySelector('#images img')?.naturalWidth > 0`);

export async function until(
  page: Page,
  what: string,
  isTrue: () => Promise<boolean>,
): Promise<void> {
  const deadline = performance.now() + timeLimit.timeout;
  while (!(await isTrue())) {
    assert.ok(
      performance.now() < deadline,
      `waited in vain for ${what}; the page says: ${await page.locator('#state').textContent()}`,
    );
    await page.waitForTimeout(50);
  }
}
