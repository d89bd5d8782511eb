/** Finds the row of totals with which spreadsheets end a table. */
import type { ColumnProfile } from './column-profile.ts';

/** The fewest numbers besides 0 whose sum in the last row is no coincidence. */
const fewestSummed = 4;
const label =
  /^(grand )?(totals?|sum|summe|gesamt\w*|somme|totale?|totaal|suma)\b|^[合总總][计計]/i;

/**
 * The line of the last row, if it holds the sum of each column in which it has a number. If it is
 * called the total, one sum is enough, also a rounded one: other columns may have averages.
 */
export function lineOfTotals(profiles: readonly ColumnProfile[]): number | undefined {
  const isLabelled = profiles.some(({ lastCell }) => label.test(lastCell));
  const numbers = profiles.filter(({ lastNumber }) => lastNumber !== undefined);
  const sums = numbers.filter(({ lastNumber: last = 0, sum }) => {
    return Math.abs(sum - 2 * last) <= Math.abs(last) * (isLabelled ? 1e-3 : 1e-5);
  });
  const areTotals =
    (isLabelled || sums.length === numbers.length) &&
    sums.some(({ lastNumber, nonzeroCount }) => lastNumber !== 0 && nonzeroCount > fewestSummed);
  return areTotals ? profiles[0]!.lastLine : undefined;
}
