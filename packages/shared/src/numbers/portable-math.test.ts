import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import fc from 'fast-check';
import { portableCosSin, portableLog, portablePow } from './portable-math.ts';

const between = (min: number, max: number) =>
  fc.integer({ min: 0, max: 2 ** 30 }).map((part) => min + ((max - min) * part) / 2 ** 30);
const isNear = (found: number, wanted: number, scale = 1): boolean =>
  Math.abs(found - wanted) <= 1e-14 * scale;
const often = { numRuns: 2000 };

describe('portable math', () => {
  test('cosine and sine match Math up to the angles of a million-token context', () => {
    const holds = (angle: number): boolean => {
      const [cos, sin] = portableCosSin(angle);
      return isNear(cos, Math.cos(angle)) && isNear(sin, Math.sin(angle));
    };
    fc.assert(fc.property(fc.oneof(between(-7, 7), between(0, 2 ** 20)), holds), often);
    assert.deepEqual(portableCosSin(0), [1, 0]);
  });

  test('logarithms and powers match Math', () => {
    const holds = (base: number, exponent: number): boolean =>
      isNear(portableLog(base), Math.log(base)) &&
      isNear(portablePow(base, exponent), base ** exponent, base ** exponent);
    fc.assert(
      fc.property(fc.oneof(between(0.001, 3), between(3, 1e7)), between(-1, 1), holds),
      often,
    );
    assert.deepEqual(
      [portableLog(1), portablePow(10_000, 0), portableLog(0), portableLog(Infinity)],
      [0, 1, NaN, NaN],
    );
  });
});
