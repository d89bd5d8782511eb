/** Recognises the names of splits: `train/`, `Testing/`, `x_train`, `val_images`. */
import { basename, dirname, join } from 'node:path';
import type { Split } from './dataset.ts';

export type Part = Split | 'validation';

const words: Readonly<Record<Part, string>> = {
  train: 'train(?:ing)?',
  test: 'test(?:ing)?',
  validation: 'val(?:id(?:ation)?)?',
};
const parts = Object.keys(words) as Part[];
const folders = parts.map(
  (part) =>
    [part, new RegExp(`^${words[part]}(?:[ _-]?(?:set|data|images|pictures))?$`, 'i')] as const,
);
const arrays = parts.map(
  (part) =>
    [
      part,
      new RegExp(`^(?:(?:${words[part]})[_.-](.+)|(.+)[_.-](?:${words[part]}))$`, 'i'),
    ] as const,
);

export function partOfFolder(name: string): Part | undefined {
  return folders.find(([, pattern]) => pattern.test(name))?.[0];
}

/**
 * Recognises a split by the name of a file: `train.csv.gz`, `train-00000-of-00010.jsonl`,
 * `wiki.train.raw`.
 */
export function partOfFile(name: string): Part | undefined {
  const stem = name.replace(/(\.[^.]+)?(\.gz)?$/i, '');
  return partOfFolder(stem) ?? partOfArray(stem)?.part;
}

/**
 * Recognises a split among the words of a name: `seg_train`, `val2017`, `trainImages.txt`.
 * `train_val` is for training.
 */
export function partIn(name: string): Part | undefined {
  const spaced = name.replaceAll(/([a-z])([A-Z])/g, '$1 $2').replaceAll(/[^a-z]+/gi, ' ');
  const isTraining = /\btrain(ing|val|set)?\b/i.test(spaced);
  const isTest = /\btest(ing|set)?\b/i.test(spaced);
  const isValidation = /(?<!\btrain )\b(val|valid|validation|dev)\b/i.test(spaced);
  const [part, other] = parts.filter((_, index) => [isTraining, isTest, isValidation][index]);
  return other === undefined ? part : undefined;
}

/**
 * Finds the names of a split and of a field in that of an array: `x_train` and `train_x` are the
 * field `x` of the training split.
 */
export function partOfArray(
  name: string,
): { readonly part: Part; readonly field: string } | undefined {
  for (const [part, pattern] of arrays) {
    const found = pattern.exec(name);
    if (found !== null) return { part, field: (found[1] ?? found[2])! };
  }
  return undefined;
}

/** The endings of test splits by those of training splits, in UCI's repository. */
const testEndings: Readonly<Record<string, string>> = {
  '.data': '.test',
  '.tra': '.tes',
  '.trn': '.tst',
};

/**
 * The names that the test split of a file may have, in lower case: `mnist_test.csv` for
 * `mnist_train.csv`, `adult.test` for `adult.data`.
 */
export function testNamesFor(path: string): string[] {
  const name = basename(path).toLowerCase();
  const names = ['test', 'testing', 'val', 'valid', 'validation'].map((word) =>
    name.replace(/train(ing)?/, word),
  );
  return [...names, name.replace(/\.\w+$/, (ending) => testEndings[ending] ?? ending)].filter(
    (each) => each !== name,
  );
}

/** Finds the file of the test split among the `files` beside that of the training split. */
export function testFileBeside(path: string, files: readonly string[]): string | undefined {
  const found = testNamesFor(path).flatMap((each) =>
    files.filter((file) => file.toLowerCase() === each),
  )[0];
  return found && join(dirname(path), found);
}

/**
 * The part of the data from which a split is read. The test split can be read from the validation
 * part if there is no test part.
 */
export function partFor(split: Split, there: readonly (Part | undefined)[]): Part | undefined {
  return (split === 'test' ? (['test', 'validation'] as const) : (['train'] as const)).find(
    (part) => there.includes(part),
  );
}
