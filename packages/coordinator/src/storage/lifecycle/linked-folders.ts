/**
 * Finds whom a run's folders of checkpoints belong to if they are links or mounts. A copy of the run
 * shares such a folder with its original, which neither the directory's lock nor its lease sees.
 */
import { readdir, readFile, realpath } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { exists, objectIn } from '@lockstep/shared';
import { configName, ownerName, setAsideFolder } from '../run/file-table.ts';
import { findFormerHome, identifyDirectory } from '../run/place.ts';
import { writeJson } from '../run/run-directory.ts';
import type { LinkedFolder, Whereabouts } from './state.ts';

const folderNames = ['checkpoints', setAsideFolder];

const inodeOf = async (path: string): Promise<string | undefined> =>
  (await identifyDirectory(path))?.inode;

const isSameDirectory = async (one: string, other: string): Promise<boolean> =>
  isDeepStrictEqual(await identifyDirectory(one), await identifyDirectory(other));

/** Where a folder of a run really is; undefined if it is missing, or an ordinary folder of the run. */
export async function findLinkTarget(path: string, name: string): Promise<string | undefined> {
  const target = await realpath(join(path, name)).catch(() => undefined);
  if (target === undefined) return undefined;
  const [run, folder] = await Promise.all([path, target].map(identifyDirectory));
  const isInside = run?.device === folder?.device && (await isSameDirectory(path, dirname(target)));
  return isInside ? undefined : target;
}

export async function surveyLinkedFolders(path: string): Promise<LinkedFolder[]> {
  const folders: LinkedFolder[] = [];
  for (const name of folderNames) {
    const target = await findLinkTarget(path, name);
    if (target !== undefined)
      folders.push({ name, target, whereabouts: await findOwner(path, name, target) });
  }
  return folders;
}

/** Records in each linked folder of a run that it belongs to this directory. */
export async function markLinkedFolders(path: string): Promise<void> {
  for (const name of folderNames) {
    const target = await findLinkTarget(path, name);
    if (target === undefined) continue;
    const [inode, folderInode] = await Promise.all([path, target].map(inodeOf));
    await writeJson(join(target, ownerName), { path, inode, folderInode });
  }
}

async function findOwner(path: string, name: string, target: string): Promise<Whereabouts> {
  const shares = async (other: string): Promise<boolean> =>
    (await isSameDirectory(join(other, name), target)) && !(await isSameDirectory(other, path));
  const holder = dirname(target);
  if ((await shares(holder)) && (await exists(join(holder, configName))))
    return { kind: 'copy', original: holder };

  const record = objectIn(await readFile(join(target, ownerName), 'utf8').catch(() => '')) ?? {};
  const last = typeof record['path'] === 'string' ? record['path'] : await findFormerHome(path);
  // A record that was copied with its folder says nothing about who owns the copy.
  const inode = record['folderInode'] === (await inodeOf(target)) ? record['inode'] : undefined;
  if (inode !== undefined)
    for await (const other of listPlaces(last, path)) {
      if ((await inodeOf(other)) !== inode) continue;
      if (await shares(other)) return { kind: 'copy', original: other };
      if (other === path) return { kind: 'home' };
    }
  if (await shares(last)) return { kind: 'copy', original: last };
  return { kind: inode === undefined ? 'home' : 'elsewhere' };
}

/** Where an owner may be now, which keeps its inode when it is renamed. */
async function* listPlaces(last: string, path: string): AsyncGenerator<string> {
  yield* [last, path];
  for (const parent of new Set([dirname(last), dirname(path)]))
    for (const name of await readdir(parent).catch(() => [])) yield join(parent, name);
}
