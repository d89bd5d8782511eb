import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { createLastScrape } from './last-scrape.ts';

const neverMs = 2 ** 31 - 1;

describe('waiting for the final scrape', () => {
  test('does not wait if the run was never scraped', () => createLastScrape(neverMs).wait());

  test('waits for one more scrape from each Prometheus server', async () => {
    const lastScrape = createLastScrape(neverMs);
    for (const server of ['fast', 'slow']) assert.equal(lastScrape.begin(server), undefined);
    const waiting = lastScrape.wait().then(() => 'ended');
    for (const server of ['fast', 'fast', 'new']) lastScrape.begin(server)!();
    const sent = lastScrape.begin('slow')!;
    assert.equal(await Promise.race([waiting, nextTurn('waits')]), 'waits');
    sent();
    assert.equal(await waiting, 'ended');
  });

  test('does not wait for a server that stopped scraping long ago', async () => {
    const lastScrape = createLastScrape(neverMs);
    lastScrape.begin('gone');
    for (let scrape = 0; scrape < 32; scrape += 1) lastScrape.begin('present');
    const waiting = lastScrape.wait().then(() => 'ended');
    lastScrape.begin('present')!();
    assert.equal(await Promise.race([waiting, nextTurn('waits')]), 'ended');
  });

  test('gives up if Prometheus is gone', async () => {
    const lastScrape = createLastScrape(1);
    lastScrape.begin('gone');
    await lastScrape.wait();
  });
});
