import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createSegmentTrials, noteExchange } from './segments.ts';

const slowLink = (segments: number): number => 100 * (1 + 1 / segments) + segments;
const busyProcessor = (segments: number): number => 100 + 100 * segments;
const between = (segments: number): number => 20 * (1 + 1 / segments) + 5 * segments;

test('nearly all exchanges have the fastest number of segments, also after conditions change', () => {
  const trials = createSegmentTrials();
  for (const [msOf, fastest] of [
    [busyProcessor, 1],
    [slowLink, 8],
    [between, 2],
  ] as const) {
    const used = Array.from({ length: 1000 }, () => {
      const segments = trials.next;
      noteExchange(trials, msOf(segments));
      return segments;
    });
    assert.ok(used.slice(300).filter((segments) => segments === fastest).length > 680, `${fastest} segments`);
  }
});
