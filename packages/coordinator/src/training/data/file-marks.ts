/** Recognizes the files of a data set, however they are read and wherever they lie. */
import { createHash } from 'node:crypto';
import { withFile } from '@lockstep/shared';

/** The most files that are marked, and the bytes that are read at each end of one. */
const mostFiles = 16;
const endBytes = 2 ** 16;

/**
 * Hashes the size, the beginning and the end of each of the first files. Paths that are not
 * readable files are skipped.
 */
export async function fileMarksOf(paths: readonly string[] = []): Promise<string[]> {
  const marks = await Promise.all(
    paths.slice(0, mostFiles).map((path) => markOf(path).catch(() => undefined)),
  );
  return marks.filter((mark) => mark !== undefined);
}

/** Whether these marks are of all files of a data set. */
export const areAllMarked = (marks: readonly string[]): boolean =>
  marks.length > 0 && marks.length < mostFiles;

function markOf(path: string): Promise<string | undefined> {
  return withFile(path, 'r', async (file) => {
    const { size } = await file.stat();
    if (size === 0) return undefined;
    const hash = createHash('sha256').update(`${size}\n`);
    const bytes = Buffer.alloc(Math.min(size, endBytes));
    for (const position of [0, size - bytes.length])
      hash.update((await file.read(bytes, 0, bytes.length, position)).buffer);
    return hash.digest('hex').slice(0, 16);
  });
}
