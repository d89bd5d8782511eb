import { cp } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { removeDirectory, renamePatiently, succeeds, temporaryPrefix } from '@lockstep/shared';

/** Moves a file or a folder, also to another disk, as behind a link. `to` never holds a part of it. */
export async function move(from: string, to: string): Promise<void> {
  if (await succeeds(renamePatiently(from, to), 'EXDEV')) return;
  const copy = join(dirname(to), temporaryPrefix + basename(to));
  await cp(from, copy, { recursive: true });
  await renamePatiently(copy, to);
  await removeDirectory(from);
}
