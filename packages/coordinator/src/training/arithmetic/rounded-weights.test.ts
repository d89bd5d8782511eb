/**
 * Rounded weights are packed into the same memory in every round, unless a message may still be
 * read from it.
 */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { atOnce, inlineCarrier } from '@lockstep/shared';
import { createRoundedWeights } from './rounded-weights.ts';

const length = 100_003;
const weightsOf = (version: number) =>
  Float32Array.from({ length }, (_, index) => Math.sin(index + version));

function framesOf(copy: ReturnType<typeof createRoundedWeights>, version: number) {
  return atOnce(inlineCarrier.pack([{ ...atOnce(copy.of(weightsOf(version))), key: '', version }]))
    .frames;
}

describe('rounded weights', () => {
  for (const format of ['bf16', 'int8'] as const) {
    const fresh = (version: number) =>
      Buffer.concat(framesOf(createRoundedWeights(length, format), version));

    test(`${format}: allocate no memory per round`, () => {
      const copy = createRoundedWeights(length, format);
      const memories = new Set();
      for (const version of [1, 2, 3]) {
        const frames = framesOf(copy, version);
        assert.ok(Buffer.concat(frames).equals(fresh(version)));
        for (const { buffer } of frames) memories.add(buffer);
        copy.changes(false);
      }
      assert.equal(memories.size, 1);
    });

    test(`${format}: frames that are still being sent are not overwritten`, () => {
      const copy = createRoundedWeights(length, format);
      const first = framesOf(copy, 1);
      const repeated = framesOf(copy, 1);
      copy.changes(true);
      assert.ok(Buffer.concat(framesOf(copy, 2)).equals(fresh(2)));
      for (const frames of [first, repeated]) assert.ok(Buffer.concat(frames).equals(fresh(1)));
    });
  }
});
