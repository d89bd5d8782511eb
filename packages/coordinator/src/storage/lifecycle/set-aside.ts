/** The runs in set-aside/, as parts that the pruning of checkpoints may give up. */
import { readdir, rmdir } from 'node:fs/promises';
import { join } from 'node:path';
import { keepFileName } from '../checkpoint/name.ts';
import type { SetAsidePart } from '../checkpoint/prune.ts';
import { checkpointNames } from '../checkpoint/read.ts';
import { bytesBelow } from '../disk/disk-space.ts';
import { leaseName } from '../disk/lease.ts';
import { checkpointOf, roleOf, setAsideFolder } from '../run/file-table.ts';
import { listRunFiles, removeRunFiles } from './carry-out.ts';
import { findLinkTarget } from './linked-folders.ts';
import { readRecord } from './survey.ts';

/** The most valuable first: each run with its newest checkpoint, the last run first, and then their other checkpoints. */
export async function listSetAside(directory: string): Promise<SetAsidePart[]> {
  const names = (await readdir(join(directory, setAsideFolder)).catch(() => []))
    .toSorted((one, other) => other.localeCompare(one, 'en', { numeric: true }))
    .map((name) => `${setAsideFolder}/${name}`)
    .filter((name) => roleOf(`${name}/`) === 'setAside');
  const runs: SetAsidePart[] = [];
  const checkpoints: SetAsidePart[] = [];
  for (const name of names) {
    const path = join(directory, name);
    if (!(await isExpendable(path))) continue;
    let bytes = await bytesBelow(path);
    for (const checkpoint of (await checkpointNames(join(path, 'checkpoints'))).slice(1)) {
      checkpoints.push({
        name: `${name}/checkpoints/${checkpoint}`,
        bytes: await bytesBelow(join(path, 'checkpoints', checkpoint)),
        remove: () => removeRunFiles(path, (file) => checkpointOf(file) === checkpoint),
      });
      bytes -= checkpoints.at(-1)!.bytes;
    }
    const remove = async (): Promise<void> => {
      await removeRunFiles(path, () => true);
      // It stays if somebody has put other files there.
      await rmdir(path).catch(() => {});
    };
    runs.push({ name, bytes, remove });
  }
  return [...runs, ...checkpoints];
}

/** The mirror that stayed behind when this run was set aside or rescued, if there was one. */
export async function findFormerMirror(path: string): Promise<string | undefined> {
  return (await readRecord(path)).formerMirror;
}

/**
 * A run stays for good once it is resumed, if it has a checkpoint that somebody asked for, or if
 * somebody has put its checkpoints behind a link.
 */
async function isExpendable(path: string): Promise<boolean> {
  if ((await findLinkTarget(path, 'checkpoints')) !== undefined) return false;
  const record = await readRecord(path).catch(() => undefined);
  const isClaimed = (file: string): boolean =>
    file === leaseName || file.endsWith(`/${keepFileName}`);
  return record?.isSetAside === true && !(await listRunFiles(path)).some(isClaimed);
}
