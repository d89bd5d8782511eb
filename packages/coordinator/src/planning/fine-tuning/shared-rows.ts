/** Recognizes a sorted, extended or edited copy of a table or of chats by its lines. */
import { withFile } from '@lockstep/shared';

/** How much of a file is compared. */
const mostBytes = 2 ** 24;
/** Fewer shared rows than this share of the later file move its scores by little. */
const leastShare = 0.05;

export const hasRows = (path: string): boolean => /\.(csv|tsv|jsonl)$/i.test(path);

/**
 * False unless both paths are readable files with a sample on each line. `trained`: how many rows of
 * `earlier` were trained on. If `later` may have only the others, that does not count.
 */
export async function sharesRows(
  earlier: string | undefined,
  later: string,
  trained = Infinity,
): Promise<boolean> {
  if (earlier === undefined || !hasRows(earlier) || !hasRows(later)) return false;
  const [learned, rows] = [await readRows(earlier), await readRows(later)];
  const known = new Set(learned);
  const shared = rows.filter((row) => known.has(row)).length;
  if (shared <= learned.length - trained) return false;
  // Rows of a few categories are equal by chance, and then also within one file. A new row equals
  // a known one at most about twice as often as a known one repeats. That is doubled for its error.
  const repeatedShare = 1 - known.size / learned.length;
  return shared / rows.length > leastShare + 4 * repeatedShare;
}

/** The lines below the first, which may be a header. None if the file is gone. */
async function readRows(path: string): Promise<string[]> {
  const text = await withFile(path, 'r', async (file) => {
    const bytes = Buffer.alloc(Math.min((await file.stat()).size, mostBytes));
    const { bytesRead } = await file.read(bytes, 0, bytes.length, 0);
    return bytes.toString('latin1', 0, bytesRead);
  }).catch(() => '');
  return text
    .split(/[\r\n]+/)
    .slice(1)
    .filter((row) => row !== '');
}
