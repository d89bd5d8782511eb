/** The live page in a real browser, on a real run. page.test.ts has its other states. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Status } from '../../packages/coordinator/src/reporting/status.ts';
import {
  afterwards,
  endless,
  eventually,
  needsSignals,
  pauseVariable,
  start,
  startRun,
  temporaryDirectory,
  within,
} from '../support/harness.ts';
import { spawnOne, spawnTwo } from '../support/scenarios.ts';
import { noChromium, openPage, startBrowser } from '../support/browser.ts';
import {
  hasImage,
  isDrawn,
  length,
  numberIn,
  timeLimit,
  shows,
  speedOf,
  stepOf,
  until,
} from './live-page.ts';

/** Workers rest between shards, which leaves the cores to the browser. */
const slowly = { [pauseVariable]: '45' };

test(
  'the live page shows a run, keeps updating and survives a coordinator restart',
  { skip: noChromium },
  async (t) => {
    const browser = await startBrowser();
    afterwards(t, () => browser.close());
    const directory = await temporaryDirectory(t).then((scratch) => `${scratch}/run`);
    const run = await startRun(t, {
      args: [...length, ...spawnTwo, ...endless],
      directory,
      environment: slowly,
    });
    const url = await run.metricsUrl();
    await eventually(run, 'its link', () => run.output().includes(`Live page at ${url}/\n`));
    const { page, errors } = await openPage(t, browser, url);
    await shows(page, 'Training');
    await page.locator('.chart canvas').first().waitFor(timeLimit);
    await until(page, 'a curve', () => isDrawn(page));
    const before = await stepOf(page);
    await until(page, 'later steps', async () => (await stepOf(page)) > before + 10);
    await until(page, 'images', () => hasImage(page));
    for (const [id, pattern] of [
      ['phases', /discriminator.* ms/],
      ['workers', /local-0.* ms.* %.*/],
      ['events', /joined/],
    ] as const)
      await until(page, id, async () =>
        pattern.test((await page.locator(`#${id}`).textContent()) ?? ''),
      );
    assert.deepEqual(errors, []);

    const { workers } = (await (await fetch(`${url}/status`)).json()) as Status;
    const { name, pid } = workers.each[0]!;
    process.kill(pid, 'SIGKILL');
    await page.locator('#trouble', { hasText: `Worker ${name} is gone` }).waitFor(timeLimit);
    await page.locator('#events .bad', { hasText: `Worker ${name} is gone` }).waitFor(timeLimit);

    run.child.kill('SIGKILL');
    await within(run, 'its death', run.exited);
    await shows(page, 'Connection lost, retrying');
    assert.match(await page.title(), /^No sign of life/);
    assert.doesNotMatch(await page.locator('#figures').innerText(), /per second|Remaining|Workers/);
    assert.doesNotMatch(await page.locator('#workers').innerText(), /computing|ready/);
    // Without checkpoints, whose events would push those of the first life off the page.
    const again = ['--resume', '--run-dir', directory, ...spawnOne, '--checkpoint-every', '0'];
    const resumed = start(
      t,
      'coordinator',
      [...again, '--metrics-port', new URL(url).port],
      slowly,
    );
    await shows(page, 'Training');
    await until(page, 'the history of both lives', async () =>
      /started at step [1-9][^]*started at step 0/.test(
        (await page.locator('#events').textContent()) ?? '',
      ),
    );
    const first = await stepOf(page);
    assert.ok(first >= 4, `begins again at step ${first}`);
    await until(page, 'later steps', async () => (await stepOf(page)) > first + 5);
    const speed = page.locator('.chart', { hasText: 'Images per second' });
    assert.match((await speed.getByRole('img').getAttribute('aria-label'))!, /from step [1-4] on/);
    assert.equal(await page.locator('#trouble').isVisible(), false);
    // Nobody answered meanwhile, which browsers tell the console.
    assert.deepEqual(
      errors.filter(
        (error) =>
          !/^Failed to load resource: net::ERR_|ERR_INCOMPLETE_CHUNKED_ENCODING/.test(error),
      ),
      [],
    );

    resumed.child.kill('SIGTERM');
    await within(resumed, 'its end', resumed.exited);
    if (needsSignals) return;
    await page.locator('#exited').waitFor(timeLimit);
    assert.equal(await page.locator('#state').textContent(), 'Stopped by SIGTERM');
    assert.match(await page.locator('#workers').innerText(), /took part/);
    assert.doesNotMatch(await page.locator('#figures').innerText(), /Workers/);
    const charted = numberIn(await speed.locator('.value').textContent());
    assert.ok(
      Math.abs(charted - (await speedOf(page))) <= 1 + charted / 20,
      `the chart ends at ${charted}`,
    );
  },
);
