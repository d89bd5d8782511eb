/** NumPy's archives: zip files, read by yauzl, with a .npy file for each array. */
import { crc32 } from 'node:zlib';
import type { Entry, ZipFile } from 'yauzl';
import {
  type DataFile,
  maximumResidentBytes,
  partOf,
  piecesOf,
  residentFile,
} from '../common/data-file.ts';
import type { Dataset } from '../common/dataset.ts';
import { refuseData } from '../common/refuse-data.ts';

export interface ArchivedArray {
  readonly archive: DataFile;
  readonly entry: Entry;
}

const maximumArrays = 64;
/** The most bytes to which the compressed arrays of a split may unpack together. */
const maximumUnpackedBytes = 3 * maximumResidentBytes;

const isPacked = ({ entry }: ArchivedArray): boolean =>
  entry.compressionMethod !== 0 || entry.isEncrypted();

function refuseArchive({ path }: DataFile, problem: string, cause?: unknown): never {
  refuseData(`${path} cannot be used: ${problem}. Save it again with numpy.savez.`, cause);
}

async function withZip<T>(archive: DataFile, use: (zip: ZipFile) => Promise<T>): Promise<T> {
  let zip: ZipFile | undefined;
  try {
    // Imported here, since few data sets need it.
    const { openPromise } = await import('yauzl');
    zip = await openPromise(archive.path, { lazyEntries: true, autoClose: false });
    return await use(zip);
  } catch (cause) {
    return refuseArchive(archive, (cause as Error).message, cause);
  } finally {
    zip?.close();
  }
}

/**
 * Lists the arrays of an archive by their names, without .npy, in the order of the archive. Throws
 * `data-invalid`.
 */
export function listArrays(archive: DataFile): Promise<Map<string, ArchivedArray>> {
  return withZip(archive, async (zip) => {
    if (zip.entryCount > maximumArrays)
      throw new Error(`the archive has more than ${maximumArrays} arrays, which is the limit`);
    const arrays = new Map<string, ArchivedArray>();
    for await (const entry of zip.eachEntry())
      arrays.set(entry.fileName.replace(/\.npy$/i, ''), { archive, entry });
    return arrays;
  });
}

/**
 * Opens the arrays of a split, and unpacks the compressed ones. Throws `data-invalid` if they are
 * too large, or if one that is in memory is damaged.
 */
export async function openArrays(arrays: readonly ArchivedArray[]): Promise<DataFile[]> {
  checkUnpackedSize(arrays.filter(isPacked));
  const files: DataFile[] = [];
  for (const array of arrays) {
    const file = await withZip(array.archive, (zip) => openArray(zip, array));
    if (file.isResident) checkIntact(array, file);
    files.push(file);
  }
  return files;
}

/** Arrays on the disk are checked with the SHA-256, which reads all of them once and is cached. */
export function withChecksums(
  dataset: Dataset,
  arrays: readonly ArchivedArray[],
  files: readonly DataFile[],
): Dataset {
  return {
    ...dataset,
    stamp: `${dataset.stamp}\nwith checksums`,
    computeSha256(logLine) {
      for (const [index, file] of files.entries())
        if (!file.isResident) checkIntact(arrays[index]!, file);
      return dataset.computeSha256(logLine);
    },
  };
}

function checkUnpackedSize(packed: readonly ArchivedArray[]): void {
  const advice = 'numpy.savez stores arrays uncompressed';
  let total = 0;
  for (const { archive, entry } of packed) {
    total += entry.uncompressedSize;
    if (entry.uncompressedSize > maximumResidentBytes)
      refuseArchive(
        archive,
        `${entry.fileName} is compressed, and with ${entry.uncompressedSize} bytes too large to unpack in memory (at most ${maximumResidentBytes}); ${advice}`,
      );
    if (total > maximumUnpackedBytes)
      refuseArchive(
        archive,
        `the compressed arrays of a split are together too large to unpack in memory (at most ${maximumUnpackedBytes} bytes); ${advice}`,
      );
  }
}

async function openArray(zip: ZipFile, array: ArchivedArray): Promise<DataFile> {
  const { archive, entry } = array;
  const path = `${archive.path}, ${entry.fileName}`;
  if (!isPacked(array)) {
    const { fileDataStart } = await zip.readLocalFileHeaderPromise(entry, { minimal: true });
    return partOf(archive, path, fileDataStart, entry.uncompressedSize);
  }
  // yauzl checks that the entry has the size it declares.
  const bytes = Buffer.alloc(entry.uncompressedSize);
  let filled = 0;
  for await (const piece of (await zip.openReadStreamPromise(entry)) as AsyncIterable<Buffer>)
    filled += piece.copy(bytes, filled);
  return residentFile(path, bytes);
}

function checkIntact({ archive, entry }: ArchivedArray, file: DataFile): void {
  let checksum = 0;
  for (const piece of piecesOf(file)) checksum = crc32(piece, checksum);
  if (checksum !== entry.crc32)
    refuseData(
      `${archive.path} cannot be used: ${entry.fileName} is damaged, as its checksum shows. Fetch or save the file again.`,
    );
}
