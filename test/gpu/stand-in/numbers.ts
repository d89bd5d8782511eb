/** Compares what two runs have logged, as far as their precisions allow. */
import assert from 'node:assert/strict';
import type { Line } from '../../support/harness.ts';

/** Asserts that losses and gradient norms agree. Returns the largest relative difference. */
export function assertCloseLosses(
  found: readonly Line[],
  expected: readonly Line[],
  tolerance: number,
): number {
  const numbersOf = (lines: readonly Line[]): number[] =>
    lines.flatMap(({ loss, gradientNorm }) =>
      [loss, gradientNorm].flatMap((byPhase) => Object.values(byPhase as Record<string, number>)),
    );
  const own = numbersOf(found);
  const other = numbersOf(expected);
  assert.ok(own.length > 0 && own.length === other.length);
  const largest = Math.max(...own.map((value, index) => Math.abs(value / other[index]! - 1)));
  assert.ok(largest <= tolerance, `they differ by ${largest}:\n${own.join()}\n${other.join()}`);
  return largest;
}
