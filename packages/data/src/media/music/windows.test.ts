import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import fc from 'fast-check';
import { isOf, marks } from './format.ts';
import { formatWith } from './testing.ts';
import { recordsOf, toField } from './windows.ts';

function windowsOf(tokens: readonly number[], format = formatWith(), random?: number): number[][] {
  return Array.from(recordsOf(tokens, format), (record) => {
    const window = new Int32Array(format.context + 1);
    toField(record, format, new Uint8Array(window.buffer), random);
    return [...window];
  });
}

/** Each token tells its position, and none is a pitch. */
const numbered = (length: number): number[] => Array.from({ length }, (_, index) => 1000 + index);
const lengths = fc.integer({ min: 2, max: 200 });
const contexts = fc.integer({ min: 16, max: 41 });

describe('music context windows', () => {
  test('evaluations predict each token once', () => {
    const property = fc.property(lengths, contexts, (length, context) => {
      const predicted = windowsOf(numbered(length), formatWith({ context })).flatMap((window) =>
        window.slice(1),
      );
      assert.deepEqual(
        predicted.filter((token) => token !== marks.end),
        numbered(length).slice(1),
      );
    });
    fc.assert(property);
  });

  test('training windows cover the whole piece, padding only short pieces', () => {
    const property = fc.property(lengths, contexts, (length, context) => {
      const format = formatWith({ context });
      const windows = Array.from({ length: context }, (_, move) =>
        windowsOf(numbered(length), format, move << 16),
      ).flat();
      for (const window of windows)
        assert.ok(
          window.every(
            (token, index) => token === (index < length ? window[0]! + index : marks.end),
          ),
        );
      assert.equal(new Set([marks.end, ...windows.flat()]).size, length + 1);
    });
    fc.assert(property, { numRuns: 30 });
  });

  test('training transposes to all keys, but not drums, and not beyond the pitches of MIDI', () => {
    const format = formatWith({ hasDrums: true });
    const { pitch, drum } = format.tokens;
    const inAllKeys = (number: number) =>
      Array.from(
        { length: 12 },
        (_, random) => windowsOf([pitch.first + number, drum.first + 38], format, random)[0]!,
      );
    assert.deepEqual(
      inAllKeys(60).map(([first, second]) => [first! - pitch.first, second! - drum.first]),
      Array.from({ length: 12 }, (_, index) => [55 + index, 38]),
    );
    for (const [first] of [...inAllKeys(1), ...inAllKeys(126)]) assert.ok(isOf(pitch, first!));
  });
});
