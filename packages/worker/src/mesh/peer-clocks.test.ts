import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { createPeerClocks } from './peer-clocks.ts';

test('link time between peers is measured despite clock offsets and late senders', () => {
  const ms = fc.integer({ min: 0, max: 10_000 });
  fc.assert(
    fc.property(fc.integer(), ms, ms, ms, (offset, latency, lateness, transfer) => {
      const [here, there] = [createPeerClocks(), createPeerClocks()];
      // The greetings are short.
      there.note(0, { sentMs: 0 }, latency + offset);
      here.note(1, { sentMs: offset }, latency);
      const slices = { sentMs: lateness + offset, leastLagMs: there.leastLagMs(0)! };
      assert.equal(here.note(1, slices, lateness + latency + transfer), lateness);
    }),
  );
});
