import type { Stats } from 'node:fs';

/**
 * A text that changes whenever a file's content does, under which caches keep what they have computed
 * from it. Size and modification time would not do, since `cp -p` and archives can keep both. No program
 * can set the time of the inode's last change, and a link may lead to another inode.
 */
export const stampOf = ({ ino, size, mtimeMs, ctimeMs }: Stats): string =>
  `${ino} ${size} ${mtimeMs} ${ctimeMs}`;
