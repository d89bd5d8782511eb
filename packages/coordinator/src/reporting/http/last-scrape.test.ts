import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { createLastScrape } from './last-scrape.ts';

const neverMs = 2 ** 31 - 1;

test('a run that nobody has scraped does not wait', () => createLastScrape(neverMs).wait());

test('a run that was scraped waits until one more scrape is answered', async () => {
  const lastScrape = createLastScrape(neverMs);
  assert.equal(lastScrape.begin(), undefined);
  const waiting = lastScrape.wait().then(() => 'ended');
  const sent = lastScrape.begin()!;
  assert.equal(await Promise.race([waiting, nextTurn('waits')]), 'waits');
  sent();
  assert.equal(await waiting, 'ended');
});

test('a run ends without the last scrape if Prometheus is gone', async () => {
  const lastScrape = createLastScrape(1);
  lastScrape.begin();
  await lastScrape.wait();
});
