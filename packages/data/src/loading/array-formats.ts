/**
 * The list of the formats of arrays. To add one, write its reader in `arrays/`, and name it here.
 */
import { basename, dirname } from 'node:path';
import { cifarAmong, openCifar } from '../arrays/cifar-dataset.ts';
import { isIdx, openIdx, openIdxFiles } from '../arrays/idx-dataset.ts';
import { openNpy, openNpyFolder, openNpz, openNpzFiles } from '../arrays/npy-dataset.ts';
import type { Dataset, Split } from '../common/dataset.ts';
import { isModule, isNpy, isNpz } from '../common/file-kinds.ts';
import type { ArraysSpec } from '../specs/arrays.ts';
import { openModule } from './module-dataset.ts';

/** `paths`: the files of the split. `folder`, `names`: where they are, and what they are called. */
interface ArrayFiles {
  readonly paths: readonly string[];
  readonly folder: string;
  readonly names: readonly string[];
  readonly isOfSplit: boolean;
}

interface FormatReader {
  /**
   * Whether a file that `--data` names is of this format, by its name. Formats without this are
   * found in `infer-format.ts`.
   */
  readonly reads?: (name: string) => boolean;
  /**
   * Whether such a file is the data of a folder that holds it. Otherwise `--data` must name it, or
   * `infer-format.ts` has a rule for it.
   */
  readonly isFoundInFolders?: boolean;
  /** Whether such a file is a training split alone. */
  readonly hasOneSplit?: boolean;
  readonly open: (spec: ArraysSpec, files: ArrayFiles, split: Split) => Promise<Dataset>;
}

const readers = {
  idx: {
    reads: isIdx,
    open: (spec, { folder, names }, split) =>
      names.length === 0 ? openIdx(split) : openIdxFiles(spec, folder, names, split),
  },
  cifar: { open: (_, { folder, names }) => openCifar(cifarAmong(names)!, folder, names) },
  npz: {
    reads: isNpz,
    isFoundInFolders: true,
    open: (spec, { paths }, split) => openNpz(spec, paths[0]!, split),
  },
  npzFiles: { open: (spec, { folder, names }, split) => openNpzFiles(spec, folder, names, split) },
  npy: {
    reads: isNpy,
    hasOneSplit: true,
    open: (spec, { paths }) => openNpy(spec, paths[0]!),
  },
  npyFolder: {
    open: (spec, { folder, names, isOfSplit }, split) =>
      openNpyFolder(spec, folder, names, split, isOfSplit),
  },
  module: { reads: isModule, open: (_, { paths }, split) => openModule(paths[0]!, split) },
} satisfies Readonly<Record<string, FormatReader>>;

export type ArrayFormat = keyof typeof readers;
export const arrayFormats = Object.keys(readers) as ArrayFormat[];

const readerOf = (format: ArrayFormat): FormatReader => readers[format];

/** The format of a single file of arrays, if its name tells. */
export const arrayFormatOf = (path: string): ArrayFormat | undefined =>
  arrayFormats.find((format) => readerOf(format).reads?.(basename(path)));

export const hasTrainingAlone = (format: ArrayFormat): boolean =>
  readerOf(format).hasOneSplit === true;

export const isFoundInFolders = (name: string): boolean =>
  arrayFormats.map(readerOf).some((reader) => reader.isFoundInFolders && reader.reads!(name));

/** Opens a split. IDX without files is the bundled MNIST. */
export function openArrays(
  spec: ArraysSpec,
  format: ArrayFormat,
  {
    paths,
    location,
    isOfSplit,
  }: Pick<ArrayFiles, 'paths' | 'isOfSplit'> & { location?: string | undefined },
  split: Split,
): Promise<Dataset> {
  const folder = location ?? dirname(paths[0] ?? '');
  const names = paths.map((path) => basename(path));
  return readerOf(format).open(spec, { paths, folder, names, isOfSplit }, split);
}
