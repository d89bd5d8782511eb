/**
 * Decides where the captions of images come from: a column, a text beside each image, or their
 * names.
 */
import { join } from 'node:path';
import { shellWord } from '@lockstep/shared';
import { baseOf } from '../common/file-list.ts';
import { refuseData } from '../common/refuse-data.ts';
import { captionKeywords, type CaptionSource, type Columns } from '../specs/layouts.ts';
import { type Annotations, areBoxes, lettersOf, valuesIn } from './annotations.ts';
import { captionsOf } from './captions.ts';
import { allColumns, columnsCalled, columnsNamed } from './columns.ts';
import type { Samples } from './splits.ts';

const captionColumns = [
  'text',
  'caption',
  'captions',
  'captionstr',
  'prompt',
  'description',
  'comment',
  'sentences',
  'sentence',
  'txt',
  'tags',
];

/** Reads `--captions`. Throws `data-invalid`. */
export const captionsNamed = ({ annotations }: Samples, option: string): CaptionSource =>
  captionKeywords.find((each) => each === option) ??
  columnsNamed(annotations, '--captions', option, captionColumns);

/**
 * Looks for captions of the training split in files: in a column of a usual name, or else in the
 * only one that holds sentences.
 */
export function guessCaptions(split: Samples): Columns | undefined {
  const { samples, annotations } = split;
  const isUsable = (source: Columns): boolean => {
    const texts = [...captionsOf(split, source).values()].map(([first]) => first!);
    const isSidecars = annotations.some(
      ({ name, isSidecars: is }) => is && name === source.tables[0],
    );
    // Texts beside images may be a few notes, or positions of objects, which are numbers.
    const worded = texts.filter((text) => /\p{L}{2}|[^\p{ASCII}]/u.test(text) && !areBoxes(text));
    return worded.length > 0 && (!isSidecars || 2 * texts.length > samples.length);
  };
  const byName = columnsCalled(annotations, captionColumns).find(isUsable);
  if (byName !== undefined) return byName;
  const isSentence = (text: string): boolean =>
    text.split(/\s+/).filter((word) => /^\p{L}+\W?$/u.test(word)).length >= 3;
  // The first rows tell, and a table may have many columns.
  const starts = annotations
    .filter(({ isSidecars }) => !isSidecars)
    .map((table) => ({ ...table, rows: table.rows.slice(0, 200) }));
  const [only, ...more] = allColumns(starts).filter((source) => {
    const texts = [...valuesIn(starts, source).values()].flat();
    return (
      2 * texts.filter(isSentence).length > texts.length &&
      new Set(texts).size > 1 &&
      !/^(label|class|category)/.test(source.letters)
    );
  });
  return only === undefined || more.length > 0
    ? undefined
    : { tables: only.tables, columns: only.columns };
}

/**
 * Whether the words of file names are captions: nearly all have words, and most have different
 * ones.
 */
export function areCaptions(texts: readonly string[]): boolean {
  const described = texts.filter((text) => /\p{L}{3}|[^\p{ASCII}]/u.test(text));
  return (
    described.length >= 0.9 * texts.length &&
    new Set(described).size * 2 > texts.length &&
    described.length > 1
  );
}

/**
 * Refuses to go on without captions if a file that is meant to give them is damaged, or names other
 * images.
 */
export function checkNoLostCaptions(
  { path, samples }: Samples,
  { found, damaged }: Annotations,
): void {
  const isMeant = (name: string): boolean =>
    /^(metadata|captions?|\*)\.(?!json$)|^(metadata|captions?)\./i.test(baseOf(name));
  for (const [name, error] of damaged) if (isMeant(name)) throw error;
  const lost = found.find(
    ({ name, rows, columns }) =>
      isMeant(name) &&
      rows.length === 0 &&
      columns.some((each) => captionColumns.includes(lettersOf(each))),
  );
  if (lost !== undefined)
    refuseData(
      `${join(path, lost.name)} has no caption for any of the images: its first row names '${lost.firstName}', and the first image is '${samples[0]!.name}'. Correct the names, or leave the table out: --exclude ${shellWord(lost.name)}.`,
    );
}
