/** What is left of how earlier versions read tables. Their runs, and recipes written for them, get the fields that they got then. */
import { type Dataset, distinguished } from '../common/dataset.ts';
import { readsAsIn, type Understanding } from '../common/understanding.ts';

interface Layout {
  readonly areNumbered: boolean;
  readonly hasUnits: boolean;
  readonly beginsLikeNames: boolean;
}

/** The mistakes with which the names, rows and pixels of a table were found. A new run has none of them. */
export function formerMistakes(understood: Understanding | undefined) {
  return {
    /** Tables in files such as `banknotes.txt` or `digits.tra` were text, unless they had names, tabs and the ending .txt. */
    missesTablesInText: readsAsIn(understood, '0.7.0'),
    /** A first row of different words was names, also if the rows below repeat these words. */
    takesWordsForNames: readsAsIn(understood, '0.6.2'),
    /** Years or numbers as names, and units below the names, were rows of data. */
    takesNamesForData: readsAsIn(understood, '0.6.1'),
    /** In a table of texts, a row with a line break in quotes ended where a piece of the file did. */
    cutsRows: readsAsIn(understood, '0.6.0'),
    /** Columns with spaces between them were one, if a tab stood before the last. */
    missesSpaces: readsAsIn(understood, '0.6.1'),
    /** The label in a table of pixels without names was always its first column. */
    missesLastLabel: readsAsIn(understood, '0.6.2'),
    /** Every table was one of pixels. */
    takesAllForPixels: readsAsIn(understood, '0.4.2'),
  };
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

/** A table that is read otherwise than an earlier version did has another SHA-256, so that no worker reads it in the wrong way. */
export function withFormerSha256(
  dataset: Dataset,
  layout: Layout,
  profiles: readonly Profile[],
  understood: Understanding | undefined,
): Dataset {
  const withUnits = profiles.some(wereWords) && !readsAsIn(understood, '0.6.1') ? distinguished(dataset, 'without units') : dataset;
  if (layout.beginsLikeNames) return distinguished(withUnits, 'with the first row');
  return layout.areNumbered || layout.hasUnits ? distinguished(withUnits, 'without names and units') : withUnits;
}
