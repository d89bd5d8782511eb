/** Decides which archives in a folder hold its data. */
import type { DataKind } from '../common/data-kind.ts';
import { archiveEnding, isAbout, isJson, isImage, isTable, isText } from '../common/file-kinds.ts';
import { baseOf, bytesOf, type ListedFile, withoutEnding } from '../common/file-list.ts';
import type { Listings } from '../common/listings.ts';
import { listArchive } from './open-archives.ts';
import { isArchive } from './unpack.ts';

/**
 * The archives that hold the data. None if the files beside them do: people keep an archive after
 * they have unpacked it. `wantsMedia`: whether music, sound or video may be read.
 */
export async function archivesToOpen(
  files: readonly ListedFile[],
  wanted: DataKind | undefined,
  wantsMedia: boolean,
): Promise<ListedFile[]> {
  const mayBeImages = wanted === undefined || wanted === 'pictures';
  const archives = new Set<ListedFile>();
  for (const file of files)
    if (mayBeImages ? await isArchive(file, wantsMedia) : archiveEnding.test(file.name))
      archives.add(file);
  if (archives.size === 0) return [];
  const stems = new Set([...archives].map(({ name }) => withoutEnding(name)));
  const describesImages = ({ name }: ListedFile): boolean =>
    mayBeImages &&
    !isImage(name) &&
    (stems.has(withoutEnding(name)) || isJson(name) || (isRecords(name) && describing.test(name)));
  const loose = files.filter(
    (file) => !archives.has(file) && !isAbout(baseOf(file.name)) && !describesImages(file),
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

/** Names `archives`, and those in them that hold data, as a contest's download has them. */
export async function withInnerArchives(
  archives: readonly ListedFile[],
  wantsMedia: boolean,
  listings: Listings,
): Promise<string[]> {
  const names: string[] = [];
  for (const archive of archives) {
    const { files } = await listArchive(archive, listings);
    const inner = await archivesToOpen(files, 'pictures', wantsMedia);
    names.push(archive.name, ...inner.map(({ name }) => `${archive.name}/${name}`));
  }
  return names;
}
