import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { atOnce } from '../numbers/chunked.ts';
import type { Manifest } from '../numbers/tensor/manifest.ts';
import { inlineCarrier } from './carrier/inline.ts';
import { decode } from './codec.ts';
import { model } from './loan-messages.ts';
import { frameModelSegment, modelSegments, readModelSegment } from './model-transfer.ts';

describe('model transfer', () => {
  test('segments cover each array once, and frozen weights are not returned', () => {
    const state = { length: 9, parameters: [{ offset: 0 }, { offset: 2, frozen: true }] };
    const networks = [{ manifest: { length: 5, state } as unknown as Manifest, slots: ['m'] }];
    const listed = (direction: 'lend' | 'return'): string =>
      modelSegments(networks, direction, 16)
        .map(({ array, start, end }) => `${array}:${start}-${end}`)
        .join(' ');
    assert.equal(listed('lend'), '0:0-4 0:4-5 1:0-4 1:4-5 2:0-4 2:4-8 2:8-9');
    assert.equal(listed('return'), '0:0-4 0:4-5 1:0-4 1:4-5 2:0-2');
  });

  test('a segment arrives bit for bit, and all-zero segments need no frame', () => {
    const header = {
      type: 'model',
      runId: 'r',
      term: 1,
      peer: 'w',
      round: 0,
      transfer: 1,
      segment: 0,
    } as const;
    for (const [values, frameCount] of [
      [[0, 0], 1],
      [[0, -0], 2],
      [[1, NaN], 2],
    ] as const) {
      const sent = Float32Array.from(values);
      const read = (end: number) => {
        const { frames } = atOnce(frameModelSegment(header, sent, inlineCarrier, 'window'));
        assert.equal(frames.length, frameCount);
        const decoded = decode(model, frames);
        assert.ok(decoded.ok);
        return atOnce(
          readModelSegment(decoded.message, decoded.frames, inlineCarrier, {
            array: 0,
            start: 0,
            end,
          }),
        );
      };
      assert.deepEqual(read(2), sent);
      if (frameCount > 1) assert.equal(read(3), undefined);
    }
  });
});
