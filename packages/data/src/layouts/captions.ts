/**
 * Decides where the captions of images come from: a column, a text beside each image, or their
 * names.
 */
import { join } from 'node:path';
import { shellWord } from '@lockstep/shared';
import { z } from 'zod';
import { baseOf, type ListedFile } from '../common/file-list.ts';
import { refuseData } from '../common/refuse-data.ts';
import { type Annotations, areBoxes, type Columns, lettersOf, valuesIn } from './annotations.ts';
import {
  allColumns,
  columnsCalled,
  columnsNamed,
  columnsSchema,
  describeColumns,
} from './columns.ts';
import { wordsOfName } from './file-names.ts';
import type { Samples } from './splits.ts';

const keywords = ['none', 'names'] as const;
export const captionSourceSchema = z.union([z.enum(keywords), columnsSchema]);
export type CaptionSource = z.infer<typeof captionSourceSchema>;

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
  keywords.find((each) => each === option) ??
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
  const usual = columnsCalled(annotations, captionColumns).find(isUsable);
  if (usual !== undefined) return usual;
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

/** The captions of each sample that has any. */
export function captionsOf(
  { samples, annotations }: Samples,
  source: CaptionSource,
): Map<ListedFile, readonly string[]> {
  if (source === 'none') return new Map();
  if (source === 'names') return new Map(samples.map((file) => [file, [wordsOfName(file.name)]]));
  const values = valuesIn(annotations, source);
  return new Map(samples.flatMap((file) => (values.has(file) ? [[file, values.get(file)!]] : [])));
}

export const describeCaptions = (source: Exclude<CaptionSource, 'none'>): string =>
  source === 'names' ? 'the names of the files' : describeColumns(source);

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
      `${join(path, lost.name)} has no caption for any of the images: its first row is about '${lost.firstName}', and the first image is '${samples[0]!.name}'. Correct the names, or leave the table out: --exclude ${shellWord(lost.name)}.`,
    );
}
