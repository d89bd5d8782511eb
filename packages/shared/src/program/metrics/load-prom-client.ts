import { createRequire } from 'node:module';
import type * as prometheus from 'prom-client';

/**
 * Loads prom-client on first use. Loading takes 60 ms, which threads and workers without --metrics-port
 * need not spend.
 */
export function loadPromClient(): typeof prometheus {
  return createRequire(import.meta.url)('prom-client') as typeof prometheus;
}
