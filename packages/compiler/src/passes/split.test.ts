import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { input, type Node, scatterAdd } from '../graph/node.ts';
import { sumOf } from '../graph/shape.ts';
import { denseLayer, linesAfter } from './testing.ts';

/** For each thread, the rows and columns of the parts that it begins with. */
const queuesOf = (output: Node, threads: number) =>
  linesAfter('split', output, { threads }).map((line) =>
    [...line.matchAll(/\[(\d+)x(\d+)/g)].map(([, rows, columns]) => [
      Number(rows),
      Number(columns),
    ]),
  );

describe('split', () => {
  for (const threads of [2, 16])
    it(`gives each of ${threads} threads several parts of a large product, and about as many rows`, () => {
      const queues = queuesOf(denseLayer(4096, 256, 128), threads);
      assert.equal(queues.length, threads);
      for (const parts of queues) {
        assert.ok(parts.length >= 3, `${parts.length} parts`);
        const rows = sumOf(parts.map(([count]) => count!));
        assert.ok(rows <= (1.1 * 4096) / threads, `${rows} rows`);
      }
    });

  it('divides the columns of a product with few rows', () => {
    const parts = queuesOf(denseLayer(6, 1000, 8000), 2).flat();
    assert.ok(parts.length >= 6 && parts.every(([rows]) => rows === 6));
  });

  it('leaves a small product whole', () => {
    assert.deepEqual(queuesOf(denseLayer(32, 32, 32), 2), [[[32, 32]]]);
  });

  it('leaves a scatter to one thread, since two rows may have the same index', () => {
    const sum = scatterAdd(input(0, [1, 100_000, 64]), input(1, [1, 100_000]), 10);
    assert.deepEqual(queuesOf(sum, 2).flat(), [[100_000, 64]]);
  });
});
