/** Lockstep's folders in the user's cache, which keep results that take long to compute. */
import { existsSync, mkdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { cacheFolderOfUser } from '../program/user-folders.ts';
import { closeCache } from './close-to-others.ts';

export function cacheFolder(name: string): string {
  return join(cacheFolderOfUser(), 'lockstep', name);
}

export function makeCacheFolder(folder: string): void {
  // Not `recursive`: below /proc, Node would try forever.
  for (const each of [dirname(dirname(folder)), dirname(folder), folder])
    if (!existsSync(each)) mkdirSync(each);
  closeCache();
}
