import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { describe, test } from 'node:test';
import fc from 'fast-check';
import { cut } from './pieces.ts';
import { createSeals, sealKeyBytes } from './seals.ts';

const messages = fc.array(
  fc.array(fc.uint8Array({ maxLength: 40 }), { minLength: 1, maxLength: 4 }),
  { minLength: 2, maxLength: 5 },
);

describe('message seals', () => {
  test('reject forged, replayed, reordered and altered messages', () => {
    fc.assert(
      fc.property(messages, fc.nat(), (sent, at) => {
        const key = randomBytes(sealKeyBytes);
        const client = createSeals(key, 'client');
        const server = createSeals(key, 'server');
        for (const frames of sent) {
          const seal = client.seal(frames);
          const [first, ...others] = frames as [Uint8Array, ...Uint8Array[]];
          const changed = Uint8Array.from(first);
          if (changed.length > 0) changed[at % changed.length]! ^= 1 << (at & 7);
          const wrong = [
            ...(first.length > 0
              ? [
                  [changed, ...others],
                  [first.subarray(1), ...others],
                  [first.subarray(0, 1), first.subarray(1), ...others],
                ]
              : []),
            [...frames, new Uint8Array(0)],
          ];
          for (const each of wrong) assert.equal(server.proves(seal, cut(each)), false);
          assert.equal(client.proves(seal, cut(frames)), false, 'it is its own');
          assert.equal(server.proves(seal, cut(frames)), true);
          assert.equal(server.proves(seal, cut(frames)), false, 'it has come already');
        }
        const skipped = client.seal(sent[0]!);
        const next = client.seal(sent[1]!);
        assert.equal(server.proves(next, cut(sent[1]!)), false, 'the one before it is missing');
        assert.equal(server.proves(skipped, cut(sent[0]!)), true);
        assert.equal(server.proves(undefined, []), false);
      }),
    );
  });
});
