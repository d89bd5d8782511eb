/** A split of data with a file for each sample, once its layout is known. */
import type { ListedFile } from '../common/file-list.ts';

export interface Labels {
  /** Names of the training split's classes. */
  readonly classes: readonly string[];
  /**
   * The class of each sample. Classes that only the test split has are numbered after those of the
   * training split.
   */
  readonly numbers: readonly number[];
  /**
   * Whether the names of the files tell the classes, so that the data's SHA-256 covers them
   * already.
   */
  readonly areFolders: boolean;
}

export interface SampleSet {
  /** The folder of the split, for messages. */
  readonly directory: string;
  /** The path of that folder below `--data`: '' or 'train/'. */
  readonly prefix: string;
  /** The samples in the order of their ids, with their names below that folder. */
  readonly files: readonly ListedFile[];
  readonly labels: Labels | undefined;
  /** The captions of each sample: none, one or several. */
  readonly captions: readonly (readonly string[])[] | undefined;
  /** The key of each sample's group, if a share is held out and the samples have groups. */
  readonly groups?: readonly string[] | undefined;
  readonly notes: readonly string[];
}

export interface SampleSets {
  readonly train: SampleSet;
  readonly test: SampleSet | undefined;
}

/** Drops samples. `isOut` gets each with its name below `--data`. Classes keep their numbers. */
export function withoutFiles(
  { train, test }: SampleSets,
  isOut: (file: ListedFile, name: string) => boolean,
): SampleSets {
  const rest = test && setWithout(test, isOut);
  return { train: setWithout(train, isOut), test: rest?.files.length === 0 ? undefined : rest };
}

function setWithout(set: SampleSet, isOut: (file: ListedFile, name: string) => boolean): SampleSet {
  const { files, prefix, labels, captions, groups } = set;
  const stays = files.map((file) => !isOut(file, prefix + file.name));
  const kept = <Item>(items: readonly Item[]): Item[] => items.filter((_, index) => stays[index]);
  return {
    ...set,
    files: kept(files),
    labels: labels && { ...labels, numbers: kept(labels.numbers) },
    captions: captions && kept(captions),
    groups: groups && kept(groups),
  };
}

/**
 * Finds a class by its name, ignoring the case of letters unless there is an exact name. -1 if
 * there is none.
 */
export function createClassIndex(classes: readonly string[]): (name: string) => number {
  // macOS stores accents as separate characters.
  const plain = (name: string): string => name.normalize('NFC').toLowerCase();
  const exact = new Map(classes.map((name, index) => [name, index]));
  const alike = new Map(classes.map((name, index) => [plain(name), index] as const).toReversed());
  return (name) => exact.get(name) ?? alike.get(plain(name)) ?? -1;
}
