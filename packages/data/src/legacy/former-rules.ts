/**
 * What a run of a former release has stored, and the rules by which that release read data. The
 * upgrade asks whether a run `keeps` a rule. A better guess needs none: later runs store their spec.
 */
import { LockstepError } from '@lockstep/shared';
import type { z } from 'zod';
import type { DataDecisions } from '../common/understanding.ts';

/** Releases up to 0.9.0 stored no spec, but with some decisions the `value` that a resume follows. */
export type FormerRun = DataDecisions;

/** The last release of each former edition of the rules, by its number. */
const lastReleases = ['0.1.0', '0.4.2', '0.6.0', '0.6.1', '0.6.2', '0.7.0', '0.8.0'] as const;

/** The edition of new runs. */
export const newestReading = lastReleases.length;

/** Each former rule: the last release that had it, and what it does. */
const rules = {
  readsPixelsAsStored: [
    '0.1.0',
    "images are not turned upright by EXIF's orientation, and transparency is ignored",
  ],
  readsTrueAsOne: ['0.1.0', 'true in an array is the pixel 1, and not white'],
  knowsOnlyTrainAndTest: [
    '0.1.0',
    "splits are folders called train and test, or an archive's arrays that end in _train and _test",
  ],
  needsEndingOfText: ['0.4.2', 'a text has one of a few endings'],
  spellsEndOfText: ['0.4.2', '<|endoftext|> is read as its letters, not as the end of a text'],
  takesAllForPixels: ['0.4.2', 'every table is one of pixels'],
  cutsRows: [
    '0.6.0',
    'in a table of texts, a row with a line break in quotes ends where a piece of the file does',
  ],
  takesNamesForData: [
    '0.6.1',
    'years or numbers as names of columns, and units below the names, are rows of data',
  ],
  missesSpaces: [
    '0.6.1',
    'columns with spaces between them are one, if a tab stands before the last',
  ],
  takesUnitsForWords: ['0.6.1', 'numbers with a unit are categories'],
  searchesShallowly: [
    '0.6.2',
    'Parquet, Excel and archives are passed over, and images are two folders deep at most',
  ],
  missesLinesInJson: ['0.6.2', 'lines of JSON are passed over in a file called .json'],
  missesSplitsBelow: [
    '0.6.2',
    'splits such as main/train.jsonl and socratic/test.jsonl are read as one text',
  ],
  takesWordsForNames: [
    '0.6.2',
    'a first row of different words is names, also if the rows below repeat these words',
  ],
  missesLastLabel: ['0.6.2', 'the label in a table of pixels without names is its first column'],
  missesTablesInText: [
    '0.7.0',
    'a table in a file such as banknotes.txt is text, unless it has names, tabs and the ending .txt',
  ],
  missesMasksAfterDots: [
    '0.7.0',
    'a mask is a sample if its name has a dot and a letter before the suffix: 1.rf.abc_mask.png',
  ],
  learnsDislikedChats: [
    '0.7.0',
    'a chat with the label false is learned, unless it is a prompt and a completion',
  ],
  splitsGroups: [
    '0.8.0',
    'related samples, such as the pairs of a prompt or the rows of a person, are held out one by one',
  ],
  surveysImagesAlone: [
    '0.8.0',
    'copies and thumbnails of media are samples, a folder such as wavs is a class, and .m4a and .aiff files are passed over',
  ],
  matchesWholeNames: [
    '0.8.0',
    "a table names a sample by the whole of its name, and knows only images' columns and endings",
  ],
  learnsTotals: ['0.8.0', 'a last row with the totals of a table is learned like the others'],
  missesSparseUnits: ['0.8.0', 'a row of units with a dash among them is a row of data'],
  roundsCodes: ['0.8.0', 'codes such as 042 and 0042 are one number, and long ones are rounded'],
} as const satisfies Readonly<Record<string, readonly [(typeof lastReleases)[number], string]>>;

export type FormerRule = keyof typeof rules;

/** Whether a run reads by a former rule. `run` is undefined for a new run. */
export function keeps(run: FormerRun | undefined, rule: FormerRule): boolean {
  return run !== undefined && run.reading <= lastReleases.indexOf(rules[rule][0]);
}

/** Describes the former rules of a run, for people. */
export function formerRulesOf(run: FormerRun | undefined): string[] {
  return (Object.keys(rules) as FormerRule[])
    .filter((rule) => keeps(run, rule))
    .map((rule) => rules[rule][1]);
}

/** The edition of a run that stored no decisions, by the version that wrote its config.json. */
export function readingOfVersion(version: unknown): number {
  const index = lastReleases.findIndex(
    (release) => String(version).localeCompare(release, 'en', { numeric: true }) <= 0,
  );
  return Math.min(index < 0 ? Infinity : index, lastReleases.indexOf('0.6.2'));
}

/**
 * The value that a former run has stored on a topic, if it has one. Throws
 * `config-invalid`.
 */
export function storedValue<T>(
  run: FormerRun | undefined,
  topic: string,
  schema: z.ZodType<T>,
): T | undefined {
  const value = run?.decisions.find((each) => each.topic === topic)?.value;
  return value === undefined ? undefined : parsed(schema, value);
}

/** Checks a part of what a run has stored. Throws `config-invalid`. */
export function parsed<T>(schema: z.ZodType<T>, value: unknown): T {
  const result = schema.safeParse(value);
  if (result.success) return result.data;
  throw new LockstepError(
    'config-invalid',
    "The field about.data of the run's config.json, which says how the data is read, was edited, or was written by a later version of Lockstep. Restore the file, or upgrade Lockstep.",
    { cause: result.error },
  );
}
