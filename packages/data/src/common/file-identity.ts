import { stampOf } from '@lockstep/shared';
import { openByPosition, sha256Of } from './data-file.ts';
import { checkPath } from './refuse-data.ts';

/** The stamp and the SHA-256 of files that are not kept in memory. Throws `data-invalid`. */
export async function identityOf(
  paths: readonly string[],
): Promise<{ readonly stamp: string; readonly computeSha256: () => string }> {
  const facts = await Promise.all(paths.map((path) => checkPath(path)));
  const stamp = paths.map((path, index) => `${path} ${stampOf(facts[index]!)}`).join('\n');
  /**
   * Each file is open only while it is hashed: a table may have more shards than a process may have
   * open files.
   */
  function* files(): Generator<ReturnType<typeof openByPosition>> {
    for (const [index, path] of paths.entries()) {
      const file = openByPosition(path, facts[index]!.size, stamp);
      try {
        yield file;
      } finally {
        file.close();
      }
    }
  }
  return { stamp, computeSha256: () => sha256Of(files()) };
}

/** Throws `data-invalid`. */
export const sha256OfFiles = async (paths: readonly string[]): Promise<string> =>
  (await identityOf(paths)).computeSha256();
