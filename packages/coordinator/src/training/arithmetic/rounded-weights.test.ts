/** Rounded weights are packed into the same memory in every round, unless a message may still be read from it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { atOnce, inlineCarrier, sliceOf } from '@lockstep/shared';
import { createRoundedWeights } from './rounded-weights.ts';

const length = 100_003;
const weightsOf = (version: number) => Float32Array.from({ length }, (_, index) => Math.sin(index + version));

/** The frames of one version in so many slices, as a mesh sends them. */
function framesOf(copy: ReturnType<typeof createRoundedWeights>, version: number, slices: number) {
  const whole = atOnce(copy.of(weightsOf(version)));
  const keyed = Array.from({ length: slices }, (_, index) => {
    const live = sliceOf(whole.live, slices, index);
    return { ...whole, key: '', version, live, rounded: { ...whole.rounded, count: live.length } };
  });
  return atOnce(inlineCarrier.pack(keyed)).frames;
}

for (const format of ['bf16', 'int8'] as const)
  for (const slices of [1, 7, 2048]) {
    const fresh = (version: number) => Buffer.concat(framesOf(createRoundedWeights(length, format), version, 1));

    test(`${format} in ${slices} slices: no round takes new memory`, () => {
      const copy = createRoundedWeights(length, format);
      const memories = new Set();
      for (const version of [1, 2, 3]) {
        const frames = framesOf(copy, version, slices);
        assert.ok(Buffer.concat(frames).equals(fresh(version)));
        for (const { buffer } of frames) memories.add(buffer);
        copy.changes(false);
      }
      assert.equal(memories.size, 1);
    });

    test(`${format} in ${slices} slices: frames that may still be read stay as they are`, () => {
      const copy = createRoundedWeights(length, format);
      const [first, repeated] = [framesOf(copy, 1, slices), framesOf(copy, 1, 3)];
      copy.changes(true);
      assert.ok(Buffer.concat(framesOf(copy, 2, slices)).equals(fresh(2)));
      for (const frames of [first, repeated]) assert.ok(Buffer.concat(frames).equals(fresh(1)));
    });
  }
