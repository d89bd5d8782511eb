/** Reads what a bucket holds, for `lifecycle/decide.ts`. Changes nothing. */
import { buffer, text } from 'node:stream/consumers';
import { objectIn } from '@lockstep/shared';
import { migrateConfig } from '../../migrate/index.ts';
import type { ConfigFile } from '../../options/resolve-options.ts';
import { type CheckpointFiles, decodeCheckpoint } from '../checkpoint/format.ts';
import { decodeHeader, headerFileName, historyFileName } from '../checkpoint/header.ts';
import type { Latest } from '../checkpoint/read.ts';
import { parseRecord } from '../lifecycle/record.ts';
import type { BucketState } from '../lifecycle/state.ts';
import { configName } from '../run/file-table.ts';
import { decodeHistory } from '../run/history-file.ts';
import type { Bucket, StoredObject } from './bucket.ts';
import { checkpointsWith, objectName, rescuedFileName } from './checkpoints.ts';
import { liveObjects } from './markers.ts';

export interface SurveyedBucket {
  readonly bucket: Bucket;
  readonly listed: readonly StoredObject[];
  /** Undefined if the bucket is empty. Objects without a config.json count as an unknown run. */
  readonly state: BucketState | undefined;
}

/** Throws `disk` if the bucket cannot be used. */
export async function surveyBucket(bucket: Bucket): Promise<SurveyedBucket> {
  const { url } = bucket;
  const listed = await bucket.list();
  const names = liveObjects(listed).map(({ name }) => name);
  if (names.length === 0) return { bucket, listed, state: undefined };
  const read = async (name: string): Promise<string> =>
    names.includes(name) ? text(await bucket.get(name)) : '';
  const file = migrateConfig(objectIn(await read(configName)) ?? {}) as ConfigFile;
  const { runId, changes, formerEnds, rollbacks } = parseRecord({
    path: `${url}/${configName}`,
    file,
  });
  const checkpoints = checkpointsWith(names);
  const history = decodeHistory(await read(objectName(checkpoints[0] ?? '', historyFileName)));
  const rescued = checkpointsWith(names, rescuedFileName);
  const wentBackInTerm = history?.events.wentBackInTerm;
  return {
    bucket,
    listed,
    state: { url, runId, changes, formerEnds, rollbacks, checkpoints, rescued, wentBackInTerm },
  };
}

/** Downloads a checkpoint into memory, and checks it. Throws `resume-invalid` or `disk`. */
export async function fetchCheckpoint(
  { bucket, listed }: SurveyedBucket,
  name: string,
): Promise<Latest & { readonly files: CheckpointFiles }> {
  const path = `${bucket.url}/checkpoints/${name}`;
  const download = async (file: string): Promise<Uint8Array> =>
    new Uint8Array(await buffer(await bucket.get(objectName(name, file))));
  const headerBytes = await download(headerFileName);
  const header = decodeHeader(headerBytes, `${path}/${headerFileName}`);
  const live = liveObjects(listed);
  const files = new Map<string, Uint8Array>();
  for (const file of [...Object.keys(header.files), historyFileName])
    if (live.some((object) => object.name === objectName(name, file)))
      files.set(file, await download(file));
  files.set(headerFileName, headerBytes);
  return { path, files, checkpoint: decodeCheckpoint(header, files, path) };
}
