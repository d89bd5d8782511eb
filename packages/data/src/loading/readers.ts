/**
 * The list of the formats whose files hold many samples each. To add one, write its reader in the
 * folder of its kind, and name it here.
 */
import { basename, dirname } from 'node:path';
import { cifarAmong, openCifar } from '../arrays/cifar-dataset.ts';
import { isIdx, openIdxDirectory, openIdxOf } from '../arrays/idx-dataset.ts';
import { openNpy, openNpyFolder, openNpz, openNpzFiles } from '../arrays/npy-dataset.ts';
import type { Dataset, Split } from '../common/dataset.ts';
import { isModule } from '../common/file-kinds.ts';
import { openTable, type TableOptions } from '../tables/table-dataset.ts';
import { openModule } from './module-dataset.ts';

/** The files of a split, and the reader for them. Plain JSON. */
export interface FoundArrays extends Pick<
  TableOptions,
  'training' | 'test' | 'exampleAnswers' | 'wanted'
> {
  readonly format: 'arrays';
  readonly reader: ReaderName;
  readonly paths: readonly string[];
  /** The folder of the files, as `--data` spells it. */
  readonly folder?: string;
  /** Whether the folder of the files holds this split alone. */
  readonly isOfSplit?: boolean;
}

/** The options of a run that readers follow. */
export type ReadOptions = Omit<TableOptions, keyof FoundArrays> & { readonly split: Split };

interface Reader {
  /**
   * Whether a file that `--data` names is of this format, by its name. Formats without this are
   * found in `detect-format.ts`.
   */
  readonly reads?: (name: string) => boolean;
  /**
   * Whether such a file is the data of a folder that holds it. Otherwise `--data` must name it, or
   * `detect-format.ts` has a rule for it.
   */
  readonly isFoundInFolders?: boolean;
  /** Whether such a file is a training split alone. */
  readonly hasOneSplit?: boolean;
  readonly open: (files: Files, options: ReadOptions) => Promise<Dataset>;
}

/** `path`: the first file. `folder`, `names`: where the files are, and what they are called. */
type Files = Omit<FoundArrays, 'reader'> & {
  readonly path: string;
  readonly folder: string;
  readonly names: readonly string[];
};

const readers = {
  idx: {
    reads: isIdx,
    open: ({ path }, { split, understood }) => openIdxOf(path, split, understood),
  },
  idxFolder: {
    open: ({ folder, names }, { split, understood }) =>
      openIdxDirectory(split, folder, names, understood),
  },
  cifar: { open: ({ folder, names }) => openCifar(cifarAmong(names)!, folder, names) },
  npz: {
    reads: (name) => /\.npz$/i.test(name),
    isFoundInFolders: true,
    open: ({ path }, { split, understood }) => openNpz(path, split, understood),
  },
  npzFiles: { open: ({ folder, names }, { split }) => openNpzFiles(folder, names, split) },
  npy: {
    reads: (name) => /\.npy$/i.test(name),
    hasOneSplit: true,
    open: ({ path }, { understood }) => openNpy(path, understood),
  },
  npyFolder: {
    open: ({ folder, names, isOfSplit = false }, { split, understood }) =>
      openNpyFolder({ path: folder, files: names }, split, isOfSplit, understood),
  },
  module: { reads: isModule, open: ({ path }, { split }) => openModule(path, split) },
  table: { open: (found, options) => openTable(found.paths, { ...options, ...found }) },
} satisfies Readonly<Record<string, Reader>>;

export type ReaderName = keyof typeof readers;

/** The reader of a single file, if its name tells. */
export function readerOfFile(
  path: string,
): { readonly reader: ReaderName; readonly hasOneSplit: boolean } | undefined {
  const [name, found] =
    Object.entries<Reader>(readers).find(([, { reads }]) => reads?.(basename(path))) ?? [];
  return found && { reader: name as ReaderName, hasOneSplit: found.hasOneSplit === true };
}

export const isFoundInFolders = (name: string): boolean =>
  Object.values<Reader>(readers).some(
    (reader) => reader.isFoundInFolders === true && reader.reads!(name),
  );

export function openArrays(found: FoundArrays, options: ReadOptions): Promise<Dataset> {
  const path = found.paths[0]!;
  const { open }: Reader = readers[found.reader];
  return open(
    {
      ...found,
      path,
      folder: found.folder ?? dirname(path),
      names: found.paths.map((each) => basename(each)),
    },
    options,
  );
}
