/** What is left of how earlier versions read tables. Their runs, and recipes written for them, get the fields that they got then. */
import { type Dataset, distinguished } from '../common/dataset.ts';
import { readsAsIn, type Understanding } from '../common/understanding.ts';

interface Layout {
  readonly areNumbered: boolean;
  readonly hasUnits: boolean;
}

interface Profile {
  readonly unit: string | undefined;
  readonly hasPlainNumbers: boolean;
  readonly hasFewWords: boolean;
  readonly otherCount: number;
  readonly words: { readonly counts: ReadonlyMap<string, number> };
}

const allMatch = ({ words }: Profile, pattern: RegExp): boolean => [...words.counts.keys()].every((word) => pattern.test(word));

/** Whether 0.6.2 read a column of words as categories: it did so with dates too, unless all were of three numbers. */
export function wereCategories(profile: Profile): boolean {
  return !profile.hasPlainNumbers && profile.hasFewWords && !allMatch(profile, /^\d{1,4}([-/.])\d{1,2}\1\d{1,4}([ T].*)?$/);
}

/** Whether 0.6.1 read a column of numbers with a unit as categories. It refused amounts of money and percentages. */
function wereWords(profile: Profile): boolean {
  const { unit, hasPlainNumbers, otherCount, hasFewWords } = profile;
  return (
    unit !== undefined &&
    !hasPlainNumbers &&
    otherCount === 0 &&
    hasFewWords &&
    !allMatch(profile, /^[$€£¥₹]\s?[\d.,]+$|^[\d.,]+\s?[$€£¥₹%]$/)
  );
}

/** The columns as a run of 0.6.1 or earlier read them; for later runs they stay as they are. */
export function formerColumns<Column>(
  columns: readonly Column[],
  profiles: readonly Profile[],
  understood: Understanding | undefined,
): Column[] {
  const isFormer = readsAsIn(understood, '0.6.1');
  return columns.map((column, index) =>
    isFormer && wereWords(profiles[index]!) ? { ...column, type: 'category', unit: undefined } : column,
  );
}

/** 0.6.2 gave another SHA-256 to tables that it read otherwise than 0.6.1. Stored runs have it, and their workers compute it. */
export function withFormerSha256(
  dataset: Dataset,
  layout: Layout,
  profiles: readonly Profile[],
  understood: Understanding | undefined,
): Dataset {
  const withUnits = profiles.some(wereWords) && !readsAsIn(understood, '0.6.1') ? distinguished(dataset, 'without units') : dataset;
  // 0.6.1 read these as the first row.
  return layout.areNumbered || layout.hasUnits ? distinguished(withUnits, 'without names and units') : withUnits;
}
