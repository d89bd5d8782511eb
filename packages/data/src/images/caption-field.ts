/** Captions as a field of a data set. The commonest words of the training split are its classes. */
import { exampleCount, mostWords, sha256, wordsOf } from '@lockstep/shared';
import type { Captions } from './captions.ts';
import { type Dataset, distinguished, type Field } from '../common/dataset.ts';
import { columnInMemory, fileDataset } from '../common/file-dataset.ts';
import { shortList } from '../common/refuse-data.ts';

export const captionField = 'caption';

/** Whether the field holds captions. A column of a table may have the same name. */
export const isCaption = ({ name, shape, names }: Field): boolean => name === captionField && shape.length === 1 && names !== undefined;

interface Vocabulary {
  /** The words that captions can have. A word's index is its class, and index 0 stands for no word. */
  readonly words: readonly string[];
  /** The number of words in the longest caption, at most `mostWords`. */
  readonly length: number;
}

/** The most words in the vocabulary, and the most letters of all of them together, since they travel in the header of a message. */
const [mostDifferent, mostLetters] = [5000, 20_000];

/** Adds the field `caption` to a data set of images. The words of `training`, the captions of the training split, are its classes. */
export function withCaptions(pictures: Dataset, captions: Captions, training: Captions): Dataset {
  const vocabulary = vocabularyOf(training.texts.values());
  const { words, length } = vocabulary;
  const field: Field = { name: captionField, shape: [length], dtype: 'int32', names: words, vocabulary: words.length };
  const classes = new Map(words.map((word, index) => [word, index]));
  // Captions that are shorter than the longest one end with zeros.
  const rows = new Int32Array(pictures.count * length);
  for (const [row, text] of [...captions.texts.values()].entries()) {
    const known = wordsOf(text).flatMap((word) => classes.get(word) ?? []);
    rows.set(known.slice(0, length), row * length);
  }
  const column = columnInMemory(field, captions.source, rows);
  const encoded = fileDataset({ source: captions.source, count: pictures.count, files: [], columns: [column] });
  return {
    ...distinguished(pictures, `with captions ${sha256(JSON.stringify([vocabulary, [...rows]]))}`),
    fields: [...pictures.fields, field],
    notes: [...(pictures.notes ?? []), ...notesOn(captions, vocabulary)],
    read: (name, ids, out) => (name === captionField ? encoded : pictures).read(name, ids, out),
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
  const byCount = [...counts].toSorted(([one, many], [other, few]) => few - many || (one < other ? -1 : 1)).map(([word]) => word);
  let letters = 0;
  const end = byCount.findIndex((word) => (letters += word.length) > mostLetters);
  return { words: ['', ...byCount.slice(0, end < 0 ? mostDifferent : Math.min(end, mostDifferent))], length };
}

function notesOn({ texts, source }: Captions, vocabulary: Vocabulary): string[] {
  const without = [...texts].filter(([, text]) => wordsOf(text).length === 0).map(([name]) => name);
  const learned = new Set(vocabulary.words);
  const rare = new Set([...texts.values()].flatMap(wordsOf).filter((word) => !learned.has(word)));
  const long = [...texts.values()].filter((text) => wordsOf(text).length > mostWords).length;
  return [
    `Captions of the pictures: ${source}, ${vocabulary.words.length - 1} different words.`,
    ...(without.length === 0 ? [] : [`${counted(without.length, 'picture has', 'pictures have')} no caption: ${shortList(without)}.`]),
    ...(rare.size === 0 ? [] : [`${counted(rare.size, 'word is', 'words are')} left out of the captions: ${shortList([...rare])}.`]),
    ...(long === 0 ? [] : [`${counted(long, 'caption is', 'captions are')} longer than ${mostWords} words, and read up to there.`]),
  ];
}

const counted = (count: number, one: string, many: string): string => `${count.toLocaleString('en')} ${count === 1 ? one : many}`;

/** The captions of a few samples, at equal distances in the data set. Grids of generated images are drawn for them. */
export function exampleCaptions({ fields, count, read }: Pick<Dataset, 'fields' | 'count' | 'read'>): number[][] {
  const length = fields.find(({ name }) => name === captionField)!.shape[0]!;
  const ids = Uint32Array.from({ length: Math.min(exampleCount, count) }, (_, index) => Math.floor(((index + 0.5) * count) / exampleCount));
  const rows = new Int32Array(ids.length * length);
  read(captionField, ids, new Uint8Array(rows.buffer));
  return Array.from(ids, (_, row) => [...rows.subarray(row * length, (row + 1) * length)]);
}
