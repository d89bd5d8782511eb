/** Opens the checkpoint store of a run together with its mirror: each prunes by what the other holds. */
import { join } from 'node:path';
import type { Options } from '../../options/option-table.ts';
import { openCheckpointStore, type PruningStore } from '../checkpoint/store.ts';
import { freeBytesAt } from '../disk/disk-space.ts';
import { createMirror, type Mirror, type MirrorOptions } from '../mirror/mirror.ts';
import type { SurveyedBucket } from '../mirror/survey.ts';
import type { MirroredRun } from '../mirror/uploads.ts';
import { listSetAside } from './set-aside.ts';

export interface Stores {
  readonly store: PruningStore;
  readonly mirror: Mirror | undefined;
}

interface StoreOptions
  extends Pick<Options, 'keep' | 'keepOlder'>, Omit<MirrorOptions, 'bucket' | 'listed'> {
  readonly freeBytes?: typeof freeBytesAt;
}

export async function openStores(
  run: Omit<MirroredRun, 'store'>,
  bucket: SurveyedBucket | undefined,
  { keep, keepOlder, freeBytes = freeBytesAt, ...others }: StoreOptions,
): Promise<Stores> {
  const store = await openCheckpointStore(
    join(run.path, 'checkpoints'),
    keep,
    keepOlder * 1e9,
    freeBytes,
    {
      setAside: async () => (mirror?.isBeforeRollback() === true ? [] : listSetAside(run.path)),
      mirrored: () => mirror?.checkpoints() ?? [],
      log: others.log,
    },
  );
  const mirror: Mirror | undefined =
    bucket && createMirror({ ...run, store }, { ...bucket, ...others });
  return { store: mirror?.store ?? store, mirror };
}
