/** Saves what somebody else has put into a checkpoint's folder, before that is deleted or replaced. */
import { lstat, readdir } from 'node:fs/promises';
import { basename, join } from 'node:path';
import {
  exists,
  isTemporary,
  type Logger,
  makeDirectory,
  onDisk,
  renamePatiently,
} from '@lockstep/shared';
import { roleOf } from '../run/file-table.ts';
import { readHeader } from './read.ts';

/**
 * Moves those files to a new folder beside the checkpoint. Left in place, they would pass for a
 * damaged checkpoint. Throws `disk`.
 */
export async function saveForeignFiles(path: string, log?: Pick<Logger, 'info'>): Promise<void> {
  // Of a link, only the link is deleted.
  if ((await lstat(path).catch(() => undefined))?.isDirectory() !== true) return;
  const names = await onDisk(path, () => readdir(path));
  // Without a readable header, all files of weights count as the checkpoint's.
  const header = await readHeader(path).catch(() => undefined);
  const isOwn = (name: string): boolean =>
    header !== undefined && name.endsWith('.bin')
      ? name in header.files
      : isTemporary(name) || roleOf(`checkpoints/${basename(path)}/${name}`) === 'checkpoint';
  const foreign = names.filter((name) => !isOwn(name));
  if (foreign.length === 0) return;
  let folder = `${path}-files`;
  for (let number = 2; await exists(folder); number += 1) folder = `${path}-files-${number}`;
  await makeDirectory(folder);
  for (const name of foreign)
    await onDisk(folder, () => renamePatiently(join(path, name), join(folder, name)));
  log?.info(`The files in ${path} that Lockstep did not write are moved to ${folder}.`);
}
