/**
 * Reads tables as earlier versions did. Their runs, and recipes written for them, get the fields
 * that they got then.
 */
import { type Dataset, distinguished } from '../common/dataset.ts';
import { keeps } from '../common/former-rules.ts';
import type { DataDecisions } from '../common/understanding.ts';

interface Layout {
  readonly areNumbered: boolean;
  readonly hasUnits: boolean;
  readonly beginsLikeNames: boolean;
}

/**
 * The former rules by which the names, rows and pixels of a table are found. A new run has none of
 * them.
 */
export function formerMistakes(understood: DataDecisions | undefined) {
  return {
    missesTablesInText: keeps(understood, 'missesTablesInText'),
    takesWordsForNames: keeps(understood, 'takesWordsForNames'),
    takesNamesForData: keeps(understood, 'takesNamesForData'),
    missesSparseUnits: keeps(understood, 'missesSparseUnits'),
    cutsRows: keeps(understood, 'cutsRows'),
    missesSpaces: keeps(understood, 'missesSpaces'),
    missesLastLabel: keeps(understood, 'missesLastLabel'),
    takesAllForPixels: keeps(understood, 'takesAllForPixels'),
  };
}

interface Profile {
  readonly unit: string | undefined;
  readonly hasPlainNumbers: boolean;
  readonly hasFewWords: boolean;
  readonly otherCount: number;
  readonly words: { readonly counts: ReadonlyMap<string, number> };
}

const allMatch = ({ words }: Profile, pattern: RegExp): boolean =>
  [...words.counts.keys()].every((word) => pattern.test(word));

/**
 * Whether 0.6.2 read a column of words as categories: it did so with dates too, unless all were of
 * three numbers.
 */
export function wereCategories(profile: Profile): boolean {
  return (
    !profile.hasPlainNumbers &&
    profile.hasFewWords &&
    !allMatch(profile, /^\d{1,4}([-/.])\d{1,2}\1\d{1,4}([ T].*)?$/)
  );
}

/**
 * Whether 0.6.1 read a column of numbers with a unit as categories. It refused amounts of money and
 * percentages.
 */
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
  understood: DataDecisions | undefined,
): Column[] {
  const isFormer = keeps(understood, 'takesUnitsForWords');
  return columns.map((column, index) =>
    isFormer && wereWords(profiles[index]!)
      ? { ...column, type: 'category', unit: undefined }
      : column,
  );
}

/**
 * A table that is read otherwise than an earlier version did has another SHA-256, so that no worker
 * reads it in the wrong way.
 */
export function withFormerSha256(
  dataset: Dataset,
  layout: Layout,
  profiles: readonly Profile[],
  understood: DataDecisions | undefined,
): Dataset {
  const withUnits =
    profiles.some(wereWords) && !keeps(understood, 'takesUnitsForWords')
      ? distinguished(dataset, 'without units')
      : dataset;
  if (layout.beginsLikeNames) return distinguished(withUnits, 'with the first row');
  return layout.areNumbered || layout.hasUnits
    ? distinguished(withUnits, 'without names and units')
    : withUnits;
}
