/**
 * The metrics of both programs: their document, the rules of names, and that no name is used twice.
 */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { describe, test } from 'node:test';
import type { MetricDeclaration } from '@lockstep/shared';
import { documentMetrics, tables } from './metrics-document.ts';

const file = new URL('../../docs/reference/metrics.md', import.meta.url);
const declarations: readonly MetricDeclaration[] = Object.values(tables).flatMap((table) =>
  Object.values(table),
);

describe('Prometheus metrics', () => {
  test('docs/reference/metrics.md is up to date (UPDATE_GOLDEN=1 rewrites it)', () => {
    if (process.env['UPDATE_GOLDEN'] === '1') writeFileSync(file, documentMetrics());
    assert.equal(readFileSync(file, 'utf8'), documentMetrics());
  });

  test('names follow the Prometheus naming conventions', () => {
    for (const { type, name, help, buckets } of declarations) {
      assert.match(name, /^lockstep_[a-z]+(_[a-z]+)*$/);
      assert.equal(name.endsWith('_total'), type === 'counter', `${name}: _total is for counters`);
      assert.equal(
        type === 'histogram',
        buckets !== undefined,
        `${name}: buckets are for histograms`,
      );
      assert.doesNotMatch(
        name,
        /milliseconds|_ms\b|kilobytes|megabytes|percent/,
        `${name}: base units`,
      );
      if (type === 'histogram') assert.match(name, /_seconds$/);
      assert.match(help, /^[A-Z].*\.$/, `${name}: help is a sentence`);
    }
    assert.equal(new Set(declarations.map(({ name }) => name)).size, declarations.length);
  });

  test('histogram buckets are in ascending order', () => {
    for (const { name, buckets = [] } of declarations) {
      assert.deepEqual(
        [...buckets],
        [...new Set(buckets)].sort((a, b) => a - b),
        name,
      );
    }
  });
});
