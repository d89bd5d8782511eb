/**
 * Decides about files of samples that cannot be used. A few are left out with a warning. Many are
 * refused, in one message for both splits.
 */
import type { DataChoices } from './data-request.ts';
import type { ListedFile } from './file-list.ts';
import {
  type CheckedSplit,
  filesWith,
  namesByProblem,
  type Problems,
  refuseFiles,
  type UnusableFiles,
} from './unusable-files.ts';

/** The share of the files that is left out without `--skip-unusable`. It is rounded up. */
const toleratedShare = 0.05;

/**
 * Returns the files with `problems` that are left out of `splits`, the first of which is for
 * training. Throws `data-invalid` if they are many.
 */
export function inferUnusable(
  problems: Problems,
  splits: readonly CheckedSplit[],
  noun: string,
  { skipUnusable, exclude }: Pick<DataChoices, 'skipUnusable' | 'exclude'>,
): UnusableFiles {
  const isUsable = ({ path }: ListedFile): boolean => !problems.has(path);
  const files = filesWith(problems, splits);
  const hasUsable = splits[0]!.files.some(isUsable);
  const isTolerated = skipUnusable === true ? hasUsable : areFew(splits, isUsable);
  if (files.length > 0 && !isTolerated) refuseFiles(files, noun, hasUsable, exclude);
  return namesByProblem(files, ({ name }) => name);
}

/** Unusable files are few if each split keeps most of its files, and each class keeps some. */
function areFew(splits: readonly CheckedSplit[], isUsable: (file: ListedFile) => boolean): boolean {
  const all = splits.flatMap(({ files }) => files);
  const { files, labels } = splits[0]!;
  const keptClasses = new Set(labels?.numbers.filter((_, index) => isUsable(files[index]!)));
  return (
    all.length - all.filter(isUsable).length <= Math.ceil(toleratedShare * all.length) &&
    splits.every((split) => 2 * split.files.filter(isUsable).length > split.files.length) &&
    keptClasses.size === new Set(labels?.numbers).size
  );
}
