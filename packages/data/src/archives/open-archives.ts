/** Decides whether the archives in a folder are its data, and lists their files in their place. */
import {
  archiveEnding,
  isAbout,
  isJson,
  isPicture,
  isTable,
  isText,
} from '../common/file-kinds.ts';
import {
  baseOf,
  bytesOf,
  type FileList,
  type ListedFile,
  withoutEnding,
} from '../common/file-list.ts';
import type { Listings } from '../common/listings.ts';
import type { DataKind } from '../common/data-kind.ts';
import { isArchive, type Unpack } from './unpack.ts';

/**
 * The archives that hold the data. None if the files beside them do: people keep an archive after
 * they have unpacked it. `wantsMedia`: whether music, sound or video may be read.
 */
export async function archivesToOpen(
  files: readonly ListedFile[],
  wanted: DataKind | undefined,
  wantsMedia: boolean,
): Promise<ListedFile[]> {
  const mayBePictures = wanted === undefined || wanted === 'pictures';
  const archives = new Set<ListedFile>();
  for (const file of files)
    if (mayBePictures ? await isArchive(file, wantsMedia) : archiveEnding.test(file.name))
      archives.add(file);
  if (archives.size === 0) return [];
  const stems = new Set([...archives].map(({ name }) => withoutEnding(name)));
  const describesPictures = ({ name }: ListedFile): boolean =>
    mayBePictures &&
    !isPicture(name) &&
    (stems.has(withoutEnding(name)) || isJson(name) || (isRecords(name) && describing.test(name)));
  const loose = files.filter(
    (file) => !archives.has(file) && !isAbout(baseOf(file.name)) && !describesPictures(file),
  );
  // A table that is tiny beside the archives may describe what is in them, whatever its name.
  const mayDescribe = wanted === undefined && 100 * bytesOf(loose) < bytesOf([...archives]);
  if (wanted !== 'pictures' && !mayDescribe && loose.some(({ name }) => isRecords(name))) return [];
  // In a tar archive, a small file takes up to 2 KB.
  return 4 * (bytesOf(loose) + (loose.length > 3 ? 2048 * loose.length : 0)) <
    bytesOf([...archives])
    ? [...archives]
    : [];
}

const isRecords = (name: string): boolean => isTable(name) || isText(name);
const describing = /meta|caption|prompt|label|annot|class|attr|train|test|val|submission/i;

/**
 * The list with the files of `archives` in their place, and with those of the archives in them, as
 * a contest's download has them.
 */
export async function withArchives(
  list: FileList,
  archives: readonly ListedFile[],
  unpack: Unpack,
  listings: Listings,
  wantsMedia: boolean,
  depth = 2,
): Promise<FileList> {
  const opened = new Set(archives);
  const files = [] as ListedFile[];
  for (const file of list.files) {
    if (!opened.has(file)) {
      files.push(file);
      continue;
    }
    const outer = await listings.files(await unpack(file));
    const inner =
      depth > 1
        ? await withArchives(
            outer,
            await archivesToOpen(outer.files, 'pictures', wantsMedia),
            unpack,
            listings,
            wantsMedia,
            depth - 1,
          )
        : outer;
    for (const each of inner.files) files.push({ ...each, name: `${file.name}/${each.name}` });
  }
  return { ...list, files };
}
