/** Tells a run directory from its copies, which have the same files. */
import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { readEvents } from './line-files.ts';

/** A directory keeps both numbers when it is renamed. That of its device may change with each boot. */
export async function identifyDirectory(
  path: string,
): Promise<{ readonly device: string; readonly inode: string } | undefined> {
  const found = await stat(path, { bigint: true }).catch(() => undefined);
  return found && { device: String(found.dev), inode: String(found.ino) };
}

/** For a run without a record of its place: where it wrote its last checkpoint, by its events. */
export async function findFormerHome(path: string): Promise<string> {
  let home = path;
  for await (const event of readEvents(path, 'checkpoint'))
    home = join(String(event['path']), '../..');
  return home;
}
