/**
 * The README's main job in small: a narrow `conv-gan` on MNIST, four workers that are started by
 * hand, and a client that scrapes the metrics as Prometheus does.
 */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { Agent, get } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Run, start, startRun } from '../support/harness.ts';
import { eventsNamed } from '../support/scenarios.ts';

const steps = 4;
/** The four shards have 3, 3, 2 and 2 samples. */
const batchSize = 10;
const flags = `--recipe conv-gan --set width=2 --workers 4 --shards 4 --batch-size ${batchSize} --steps ${steps}`;

/** The hashes of this run on wasm with one worker. Only a change of the numbers may change them. */
const stored = {
  weightsSha256: {
    generator: '71e1a148e2125697e6a4766a2c745eaf91bed07ca582b783e57e228707d6cd80',
    discriminator: '840adf0337c345c659cc131f1bb9bf7d1f85846a9f384cf00208f8d943ead667',
  },
  lossesSha256: 'e86442006f98d18ca215960af3a63aed9fc557c816d5b8f8ff217bb520b8ce47',
};

/** Returns a function that scrapes a run over one connection, by which the run knows a Prometheus. */
async function connectScraper(run: Run): Promise<() => Promise<string>> {
  const url = `${await run.metricsUrl()}/metrics`;
  const options = {
    agent: new Agent({ keepAlive: true, maxSockets: 1 }),
    headers: { 'x-prometheus-scrape-timeout-seconds': '60' },
    timeout: 60_000,
  };
  return () =>
    new Promise((resolve, reject) => {
      const request = get(url, options, (response) => resolve(text(response)));
      request.on('error', reject).on('timeout', () => request.destroy());
    });
}

/** Scrapes until the coordinator has ended. It keeps its port open for a scrape of the final values. */
async function scrapeToEnd(run: Run, scrape: () => Promise<string>): Promise<string> {
  let last = '';
  while (run.child.exitCode === null && run.child.signalCode === null) {
    last = await scrape().catch(() => last);
    await sleep(250);
  }
  return last;
}

function readMetric(metrics: string, name: string, label = ''): number {
  const found = new RegExp(`^${name}\\{.*${label}.*\\} (\\S+)$`, 'm').exec(metrics);
  assert.ok(found, `${name} ${label} is missing in:\n${metrics}`);
  return Number(found[1]);
}

describe('the default GAN on four workers', () => {
  test('trains to the stored weight hashes, and its metrics match its files', async (t) => {
    const run = await startRun(t, { args: flags.split(' '), timeoutMs: 240_000 });
    const scrape = await connectScraper(run);
    await scrape();
    const workerFlags = ['--connect', await run.endpoint(), '--backend', 'wasm'];
    for (let worker = 0; worker < 4; worker += 1) start(t, 'worker', workerFlags);
    const [summary, metrics] = await Promise.all([run.completed(), scrapeToEnd(run, scrape)]);

    const lossesFile = await readFile(join(run.directory, 'losses.jsonl'));
    const lossesSha256 = createHash('sha256').update(lossesFile).digest('hex');
    assert.deepEqual({ weightsSha256: summary.weightsSha256, lossesSha256 }, stored);
    const [ended] = await eventsNamed(run, 'coordinator-ended');
    const shardsCommitted = Object.values(ended!['shardsCommitted'] as Record<string, number>);
    assert.equal(shardsCommitted.filter((count) => count > 0).length, 4);

    const lastLine = (await run.losses()).at(-1)!;
    assert.equal(readMetric(metrics, 'lockstep_steps_total'), steps);
    assert.deepEqual(
      [readMetric(metrics, 'lockstep_images_total'), lastLine['images'], summary.images],
      Array(3).fill(steps * batchSize),
    );
    const lossOf = (network: string) =>
      readMetric(metrics, 'lockstep_loss', `network="${network}"`);
    assert.deepEqual(
      { discriminator: lossOf('discriminator'), generator: lossOf('generator') },
      lastLine['loss'],
    );
  });
});
