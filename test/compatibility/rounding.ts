/** Compares results between releases and processors, whose last bits may differ. */
import assert from 'node:assert/strict';

/** Asserts that two values of JSON are equal, but for the rounding of their numbers. */
export function assertEqualWithinRounding(actual: unknown, expected: unknown): void {
  assert.deepEqual(roundTowards(actual, expected), expected);
}

/** Replaces each number by the expected one if it is near, so that a failure shows only the others. */
function roundTowards(actual: unknown, expected: unknown): unknown {
  if (typeof actual === 'number' && typeof expected === 'number')
    return isNear(actual, expected) ? expected : actual;
  if (!isObject(actual) || !isObject(expected)) return actual;
  if (Array.isArray(actual)) return actual.map((each, at) => roundTowards(each, expected[at]));
  return Object.fromEntries(
    Object.entries(actual).map(([key, each]) => [key, roundTowards(each, expected[key])]),
  );
}

/** Two whole numbers, such as counts or dates, must be equal. */
export const isNear = (actual: number, expected: number): boolean =>
  [actual, expected].every(Number.isInteger)
    ? actual === expected
    : Math.abs(actual - expected) <= 1e-4 * Math.max(0.01, Math.abs(expected));

const isObject = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null;
