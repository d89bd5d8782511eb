/** What the guesses about the files below `--data` have in common. */
import { join } from 'node:path';
import { type DataKind, isPacked, kindReadBy, mediumFormatOf } from '../common/data-kind.ts';
import type { DataRequest } from '../common/data-request.ts';
import type { ListedFile } from '../common/file-list.ts';
import type { Folder } from '../common/folder.ts';
import type { Listings } from '../common/listings.ts';
import type { SplitFiles } from './found.ts';
import type { NamedSplits } from './spec.ts';

export interface Search extends DataRequest {
  readonly path: string;
  /** The kind of data that the recipe reads. Undefined while there is none. */
  readonly wanted: DataKind | undefined;
  readonly listings: Listings;
  /** Whether a file in a folder may be read, by its path. */
  readonly isVisible?: ((path: string) => boolean) | undefined;
}

/** The guess at the files of a split. */
export interface GuessedSplit extends SplitFiles {
  /** Of a table: the test tables beside it. A column that they lack is the target. */
  readonly testsBeside?: readonly string[];
  readonly textEntries?: NamedSplits['textEntries'];
}

/** Adds to a request what its recipe wants. Media are searched as images are. */
export function searchFor(request: DataRequest, path: string, listings: Listings): Search {
  const format = request.recipe && mediumFormatOf(request.recipe);
  const medium = format === undefined ? request.medium : { kind: format.kind };
  const ofFields =
    medium?.kind === undefined ? kindReadBy(request.recipe, request.fields) : 'pictures';
  const wanted = isPacked(request) ? 'text' : ofFields;
  return { ...request, path, split: 'train', medium, wanted, listings };
}

/** Narrows a search to some files. */
export function seeing(search: Search, files: readonly ListedFile[]): Search {
  const paths = new Set(files.map(({ path }) => path));
  return { ...search, isVisible: (path) => paths.has(path) };
}

/** A folder, with the files that a search may read. */
export async function visibleFolder(
  { listings, isVisible }: Search,
  path: string,
): Promise<Folder> {
  const folder = await listings.folder(path);
  return isVisible === undefined
    ? folder
    : { ...folder, files: folder.files.filter((name) => isVisible(join(path, name))) };
}
