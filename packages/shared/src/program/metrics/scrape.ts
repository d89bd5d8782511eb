/** Work that is left until somebody scrapes the metrics. */
import { monitorEventLoopDelay } from 'node:perf_hooks';
import type { Registry } from 'prom-client';
import { loadPromClient } from './load-prom-client.ts';

/** Calls `act` before every scrape of a registry, and before functions that were added earlier. */
export function onScrape(registry: Registry, act: () => void): void {
  const render = registry.metrics.bind(registry);
  registry.metrics = () => {
    act();
    return render();
  };
}

const renderEveryMs = 250;
/**
 * Most requests for metrics that one address may make in a second. Prometheus makes one in a few
 * seconds.
 */
export const scrapesPerSecond = 20;

/**
 * Creates a function that returns the text of all metrics, rendered at most four times a second.
 */
export function createMetricsText(registry: Registry, nowMs: () => number): () => Promise<string> {
  let text: Promise<string> | undefined;
  let renderedMs = 0;
  return () => {
    const now = nowMs();
    if (text === undefined || now - renderedMs >= renderEveryMs) {
      renderedMs = now;
      text = registry.metrics();
    }
    return text;
  };
}

/**
 * `promtool check metrics` rejects these gauges of prom-client, since they end in `_total`. Each is
 * the sum of the gauge without that ending.
 */
const misnamed = [
  'nodejs_active_handles_total',
  'nodejs_active_requests_total',
  'nodejs_active_resources_total',
] as const;
/**
 * Interval at which the event loop's delay is sampled. prom-client samples it a hundred times a
 * second.
 */
const delayEveryMs = 100;
/** Longest interval of a timer. It keeps prom-client from sampling the event loop. */
const neverMs = 2 ** 31 - 1;

/**
 * Adds prom-client's metrics of the process (CPU, memory, event loop, garbage collection), measured
 * from the first scrape on.
 */
export function addProcessMetrics(registry: Registry): void {
  let isBegun = false;
  onScrape(registry, () => {
    if (!isBegun) begin(registry);
    isBegun = true;
  });
}

function begin(registry: Registry): void {
  const collectDefaultMetrics = loadPromClient('collectDefaultMetrics');
  const Gauge = loadPromClient('Gauge');
  collectDefaultMetrics({ register: registry, eventLoopMonitoringPrecision: neverMs });
  for (const name of misnamed) registry.removeSingleMetric(name);
  for (const { name } of registry.getMetricsAsArray())
    if (name.startsWith('nodejs_eventloop_lag_')) registry.removeSingleMetric(name);
  const delay = monitorEventLoopDelay({ resolution: delayEveryMs });
  delay.enable();
  const gauge = new Gauge({
    name: 'nodejs_eventloop_lag_p99_seconds',
    help: 'By how much the event loop was late since the scrape before, at the 99th percentile. Absent until it was looked at.',
    registers: [registry],
    collect() {
      this.remove();
      if (delay.count > 0) this.set(Math.max(0, delay.percentile(99) / 1e9 - delayEveryMs / 1000));
      delay.reset();
    },
  });
  gauge.remove();
}
