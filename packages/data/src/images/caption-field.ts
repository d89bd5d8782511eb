/** Captions as a field of a data set. The commonest words of the training split are its classes. */
import { exampleCount, mostWords, sha256, wordsOf } from '@lockstep/shared';
import type { DataRequest } from '../common/data-request.ts';
import { type Dataset, distinguished, type Field } from '../common/dataset.ts';
import { columnInMemory, fileDataset } from '../common/file-dataset.ts';
import { readField } from '../common/reading.ts';
import { shortList } from '../common/refuse-data.ts';
import { counted, present } from '../common/wording.ts';
import type { SampleSet } from '../layouts/sample-set.ts';

export const captionField = 'caption';

/** Whether the field holds captions. A column of a table may have the same name. */
export const isCaption = ({ name, shape, names }: Field): boolean =>
  name === captionField && shape.length === 1 && names !== undefined;

export interface Vocabulary {
  /**
   * The words that captions can have. A word's index is its class, and index 0 stands for no word.
   */
  readonly words: readonly string[];
  /** The number of words in the longest caption, at most `mostWords`. */
  readonly length: number;
}

/**
 * The most words in the vocabulary, and the most letters of all of them together, since every
 * worker and export gets them.
 */
const mostDifferent = 5000;
const mostLetters = 20_000;

/**
 * The vocabulary that the recipe of a private run names. One that was counted here would let one
 * caption change how all others are read.
 */
export function privateVocabularyOf({
  isPrivate,
  recipe,
}: Pick<DataRequest, 'isPrivate' | 'recipe'>): Vocabulary | undefined {
  const spec = isPrivate === true ? recipe?.data?.[captionField] : undefined;
  return spec === undefined || 'range' in spec || spec.names === undefined
    ? undefined
    : { words: spec.names, length: spec.shape[0] ?? mostWords };
}

/**
 * Adds the field `caption`, if the images have captions. Its classes are the `given` words, or else
 * those of `training`, the training split.
 */
export function withCaptions(
  images: Dataset,
  set: SampleSet,
  training: SampleSet,
  given: Vocabulary | undefined,
): Dataset {
  if (set.captions === undefined || training.captions === undefined) return images;
  const vocabulary = given ?? vocabularyOf(training.captions.flat());
  const { words, length } = vocabulary;
  const field: Field = {
    name: captionField,
    shape: [length],
    dtype: 'int32',
    names: words,
    vocabulary: words.length,
  };
  const classes = new Map(words.map((word, index) => [word, index]));
  const ofSamples = set.captions.map((texts) => (texts.length === 0 ? [''] : texts));
  const texts = ofSamples.flat();
  // A row for each caption. Those that are shorter than the longest one end with zeros.
  const rows = new Int32Array(texts.length * length);
  for (const [row, text] of texts.entries()) {
    const known = wordsOf(text).flatMap((word) => classes.get(word) ?? []);
    rows.set(known.slice(0, length), row * length);
  }
  // The first row of each sample, and the end of the last one's.
  const starts = [0];
  for (const own of ofSamples) starts.push(starts.at(-1)! + own.length);
  const columns = [columnInMemory(field, set.directory, rows)];
  const encoded = fileDataset({ source: set.directory, count: texts.length, columns });
  const content = [vocabulary, [...rows], ...(texts.length === images.count ? [] : [starts])];
  return {
    ...distinguished(images, `with captions ${sha256(JSON.stringify(content))}`),
    fields: [...images.fields, field],
    captionsOnDisk: () => ofSamples,
    notes: [...(images.notes ?? []), ...notesOn(set, texts, vocabulary)],
    read(name, ids, out, random) {
      if (name !== captionField) return images.read(name, ids, out);
      const chosen = ids.map((id, row) =>
        id < images.count
          ? starts[id]! + ((random?.[row] ?? 0) % (starts[id + 1]! - starts[id]!))
          : texts.length,
      );
      encoded.read(name, chosen, out);
    },
  };
}

function vocabularyOf(texts: Iterable<string>): Vocabulary {
  const counts = new Map<string, number>();
  let length = 1;
  for (const text of texts) {
    const words = wordsOf(text);
    length = Math.max(length, Math.min(mostWords, words.length));
    for (const word of words) counts.set(word, (counts.get(word) ?? 0) + 1);
  }
  return { words: ['', ...commonestWords(counts)], length };
}

/** Sorts words by their counts, and keeps as many as a vocabulary has room for. */
export function commonestWords(counts: Iterable<readonly [string, number]>): string[] {
  const byCount = [...counts]
    .toSorted(([one, many], [other, few]) => few - many || (one < other ? -1 : 1))
    .map(([word]) => word);
  let letters = 0;
  const end = byCount.findIndex((word) => (letters += word.length) > mostLetters);
  return byCount.slice(0, end < 0 ? mostDifferent : Math.min(end, mostDifferent));
}

function notesOn(
  { files, captions }: SampleSet,
  texts: readonly string[],
  vocabulary: Vocabulary,
): string[] {
  const without = files
    .filter((_, id) => captions![id]!.every((text) => wordsOf(text).length === 0))
    .map(({ name }) => name);
  const learned = new Set(vocabulary.words);
  const rare = new Set(texts.flatMap((text) => wordsOf(text).filter((word) => !learned.has(word))));
  const long = texts.filter((text) => wordsOf(text).length > mostWords).length;
  return present([
    without.length > 0 &&
      `${counted(without.length, 'image has', 'images have')} no caption: ${shortList(without)}.`,
    rare.size > 0 &&
      `${counted(rare.size, 'word is', 'words are')} left out of the captions: ${shortList([...rare])}.`,
    long > 0 &&
      `${counted(long, 'caption is', 'captions are')} longer than ${mostWords} words, and read up to there.`,
  ]);
}

/**
 * The captions of a few samples, at equal distances in the data set. Grids of generated images are
 * drawn for them.
 */
export function exampleCaptions(dataset: Pick<Dataset, 'fields' | 'count' | 'read'>): number[][] {
  const { fields, count } = dataset;
  const field = fields.find(({ name }) => name === captionField)!;
  return Array.from({ length: Math.min(exampleCount, count) }, (_, index) => {
    const id = Math.floor(((index + 0.5) * count) / exampleCount);
    return [...readField(dataset, field, Uint32Array.of(id))];
  });
}

/** Whether a recipe reads captions. One that is not known yet may. */
export const readsCaptions = ({ recipe }: Pick<DataRequest, 'recipe'>): boolean =>
  recipe === undefined || Object.hasOwn(recipe.data ?? {}, captionField);
