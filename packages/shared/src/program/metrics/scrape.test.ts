import assert from 'node:assert/strict';
import perfHooks from 'node:perf_hooks';
import { describe, test } from 'node:test';
import { Registry } from 'prom-client';
import { addProcessMetrics } from './scrape.ts';

/**
 * By the clock, since every reading of the delay begins a new one: to ask until it is there would
 * lose it.
 */
const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

describe('process metrics', () => {
  test('nothing is measured before the first scrape', async (t) => {
    const observe = t.mock.method(perfHooks.PerformanceObserver.prototype, 'observe');
    const registry = new Registry();
    addProcessMetrics(registry);
    assert.deepEqual(registry.getMetricsAsArray(), []);
    assert.equal(observe.mock.callCount(), 0);
    assert.match(await registry.metrics(), /^process_cpu_seconds_total \d/m);
    await registry.metrics();
    assert.equal(observe.mock.callCount(), 1);
  });

  test('reports the event loop lag since the previous scrape', { timeout: 30_000 }, async () => {
    const registry = new Registry();
    addProcessMetrics(registry);
    const delay = async (): Promise<number | undefined> => {
      const [, value] =
        /^nodejs_eventloop_lag_p99_seconds (\S+)$/m.exec(await registry.metrics()) ?? [];
      return value === undefined ? undefined : Number(value);
    };
    assert.equal(await delay(), undefined, 'nothing was looked at yet');
    await pause(250);
    // Blocks the event loop, and leaves the core to other tests.
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1000);
    await pause(150);
    const seconds = await delay();
    assert.ok(seconds !== undefined && seconds > 0.7, `${seconds} s`);
    assert.equal(await delay(), undefined, 'and each scrape begins anew');
  });
});
