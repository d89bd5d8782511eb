/**
 * Loads the parts of prom-client that Lockstep uses, each on first use. The package's index takes
 * ten times as long, since it also loads OpenTelemetry and the support for clusters.
 */
import { createRequire } from 'node:module';
import type * as prometheus from 'prom-client';

const files = {
  Registry: 'registry',
  Counter: 'counter',
  Gauge: 'gauge',
  Histogram: 'histogram',
  collectDefaultMetrics: 'defaultMetrics',
} as const;

/** Returns an export of prom-client. */
export function loadPromClient<Name extends keyof typeof files>(
  name: Name,
): (typeof prometheus)[Name] {
  const require = createRequire(import.meta.url);
  return require(`prom-client/lib/${files[name]}.js`) as (typeof prometheus)[Name];
}
