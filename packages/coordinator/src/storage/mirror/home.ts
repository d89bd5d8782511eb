/** Tells the directory that a mirror belongs to from a copy of it, which has the same files. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { objectIn } from '@lockstep/shared';
import { parseRecord } from '../lifecycle/record.ts';
import type { DirectoryState, Whereabouts } from '../lifecycle/state.ts';
import { readBase } from '../lifecycle/survey.ts';
import { homeName } from '../run/file-table.ts';
import { findFormerHome, identifyDirectory } from '../run/place.ts';
import { writeJson } from '../run/run-directory.ts';

/** Records in a run directory that it is the one that writes to the mirror. */
export async function markHome(path: string): Promise<void> {
  await writeJson(join(path, homeName), { path, inode: (await identifyDirectory(path))?.inode });
}

export async function findWhereabouts(
  { path, runId }: DirectoryState,
  url: string,
): Promise<Whereabouts> {
  const home = objectIn(await readFile(join(path, homeName), 'utf8').catch(() => ''));
  const original = typeof home?.['path'] === 'string' ? home['path'] : await findFormerHome(path);
  const [own, other] = await Promise.all([path, original].map(identifyDirectory));
  const isInPlace = isDeepStrictEqual(own, other);
  if (!isInPlace && (await isMirroredTo(original, runId, url))) return { kind: 'copy', original };
  return {
    kind: (home === undefined ? isInPlace : home['inode'] === own?.inode) ? 'home' : 'elsewhere',
  };
}

function isMirroredTo(path: string, runId: string | undefined, url: string): Promise<boolean> {
  const trim = (value: unknown): string => String(value).replace(/\/+$/, '');
  return readBase(path)
    .then((base) => parseRecord(base).runId === runId && trim(base.file.mirrorTo) === trim(url))
    .catch(() => false);
}
