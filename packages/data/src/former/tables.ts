/** Tables that Lockstep 0.6.1 read otherwise than 0.6.2 got another SHA-256 in 0.6.2, which stored runs have, and their workers compute. */
import { type Dataset, distinguished } from '../common/dataset.ts';

interface Layout {
  readonly areNumbered: boolean;
  readonly hasUnits: boolean;
}

interface Profile {
  readonly rows: number;
  readonly unit: string | undefined;
  readonly hasPlainNumbers: boolean;
  readonly otherCount: number;
  readonly words: { readonly isFull: boolean; readonly counts: ReadonlyMap<string, number> };
}

/** Matches the numbers with units that 0.6.1 refused. It read others as words. */
const refused = /^[$€£¥₹]\s?[\d.,]+$|^[\d.,]+\s?[$€£¥₹%]$/;

/** Whether 0.6.1 read a column of numbers with a unit as classes. */
function wereClasses({ rows, unit, hasPlainNumbers, otherCount, words: { isFull, counts } }: Profile): boolean {
  const areFew = !isFull && (counts.size <= 100 || counts.size * 2 <= rows);
  return unit !== undefined && !hasPlainNumbers && otherCount === 0 && areFew && ![...counts.keys()].every((word) => refused.test(word));
}

export function withFormerSha256(dataset: Dataset, { areNumbered, hasUnits }: Layout, profiles: readonly Profile[] = []): Dataset {
  const withUnits = profiles.some(wereClasses) ? distinguished(dataset, 'without units') : dataset;
  // 0.6.1 read these as the first row.
  return areNumbered || hasUnits ? distinguished(withUnits, 'without names and units') : withUnits;
}
