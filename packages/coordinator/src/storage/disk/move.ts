import { cp } from 'node:fs/promises';
import { removeDirectory, renamePatiently, succeeds, throughTemporary } from '@lockstep/shared';

/** Moves a file or a folder, also to another disk, as behind a link. `to` never holds a part of it. */
export async function move(from: string, to: string): Promise<void> {
  if (await succeeds(renamePatiently(from, to), 'EXDEV')) return;
  await throughTemporary(to, (copy) => cp(from, copy, { recursive: true }));
  await removeDirectory(from);
}
