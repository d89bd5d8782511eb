import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { permutation, streams } from '@lockstep/shared';
import fc from 'fast-check';
import { createIdStream } from './id-stream.ts';

const seeds = fc.nat({ max: Number.MAX_SAFE_INTEGER });
const sizes = fc.integer({ min: 1, max: 60 });

describe('sample ID stream', () => {
  test('yields each sample once per epoch, for any batch size', () => {
    const property = fc.property(
      seeds,
      sizes,
      fc.integer({ min: 1, max: 200 }),
      (seed, size, batchSize) => {
        const stream = createIdStream(seed, size);
        const epochs = 5;
        const seen: number[] = [];
        for (let position = 0; position < epochs * size; position += batchSize)
          seen.push(...stream.idsAt(position, batchSize));
        for (let epoch = 0; epoch < epochs; epoch += 1) {
          const ids = seen.slice(epoch * size, (epoch + 1) * size);
          assert.deepEqual(
            ids.toSorted((a, b) => a - b),
            Array.from({ length: size }, (_, id) => id),
          );
        }
      },
    );
    fc.assert(property);
  });

  test('returns the same ID for a position, regardless of earlier reads', () => {
    const asks = fc.array(fc.tuple(fc.nat({ max: 500 }), fc.nat({ max: 150 })), {
      minLength: 1,
      maxLength: 12,
    });
    const property = fc.property(seeds, sizes, asks, (seed, size, asked) => {
      const stream = createIdStream(seed, size);
      for (const [position, count] of asked) {
        assert.deepEqual(
          stream.idsAt(position, count),
          createIdStream(seed, size).idsAt(position, count),
        );
      }
    });
    fc.assert(property);
  });

  test('the stream is one permutation per epoch, and epochs differ', () => {
    const stream = createIdStream(1, 1000);
    assert.deepEqual(stream.idsAt(2000, 1000), permutation(1, streams.permutation, 2, 1000));
    assert.notDeepEqual(stream.idsAt(0, 1000), stream.idsAt(1000, 1000));
    assert.notDeepEqual(stream.idsAt(0, 1000), createIdStream(2, 1000).idsAt(0, 1000));
  });

  test('returns copies of the IDs', () => {
    const stream = createIdStream(1, 10);
    const first = stream.idsAt(0, 10);
    const copy = first.slice();
    first.fill(99);
    assert.deepEqual(stream.idsAt(0, 10), copy);
  });

  test('supports large positions and rejects invalid ones', () => {
    const far = 2 ** 40;
    const size = 7;
    const epoch = Math.floor(far / size);
    assert.equal(
      createIdStream(1, size).idsAt(far, 1)[0],
      permutation(1, streams.permutation, epoch, size)[far % size],
    );
    assert.throws(() => createIdStream(1, 0), /a data set of 0 samples/);
    assert.throws(() => createIdStream(1, 10).idsAt(-1, 1), /non-negative integer, not -1/);
    assert.throws(() => createIdStream(1, 10).idsAt(0.5, 1), /non-negative integer, not 0.5/);
  });
});
