/** Reads what a run directory holds, for `decide.ts`. Changes nothing. */
import { join } from 'node:path';
import { type LoggedRollback, rollbacksAmong } from '../../migrate/index.ts';
import type { Base, ConfigFile } from '../../options/resolve-options.ts';
import { compareNames } from '../checkpoint/name.ts';
import { checkpointNames } from '../checkpoint/read.ts';
import { configName } from '../run/file-table.ts';
import { readSavedHistory } from '../run/history-file.ts';
import { readEvents } from '../run/line-files.ts';
import { readRunConfig, readSummary } from '../run/run-directory.ts';
import { surveyLinkedFolders } from './linked-folders.ts';
import { parseRecord } from './record.ts';
import type { DirectoryState } from './state.ts';

export async function readBase(directory: string): Promise<Base> {
  return {
    path: join(directory, configName),
    file: (await readRunConfig(directory)) as ConfigFile,
  };
}

export const readRecord = (directory: string) => readBase(directory).then(parseRecord);

/** A rollback that a kill has interrupted counts as complete. */
export async function surveyDirectory(path: string): Promise<DirectoryState> {
  const base = await readBase(path);
  const { runId, changes, formerEnds, rollbacks, isRollingBack } = parseRecord(base);
  const unfinished = isRollingBack ? rollbacks.at(-1) : undefined;
  const names = await checkpointNames(join(path, 'checkpoints'));
  const summary = unfinished ? undefined : await readSummary(path);
  return {
    path,
    runId,
    changes,
    formerEnds,
    rollbacks,
    steps: base.file.steps as number | undefined,
    checkpoints: names.filter((name) => !unfinished || compareNames(name, unfinished.to) <= 0),
    summaryStep: summary?.steps,
    linkedFolders: await surveyLinkedFolders(path),
    formerRollbacks: await readFormerRollbacks(path),
  };
}

/** Finds the rollbacks that only events tell of, since config.json did not record them yet. */
async function readFormerRollbacks(path: string): Promise<LoggedRollback[]> {
  const {
    wentBackInTerm = 0,
    bookmark,
    entries = [],
  } = (await readSavedHistory(path))?.events ?? {};
  // events.jsonl of a restored run may lack the last events that its checkpoint has.
  const events = entries.filter(({ event }) => event === 'went-back');
  // The saved history sums up events.jsonl as far as its bookmark, but keeps only some of its entries.
  // If it has seen no rollback, that part of the file, which may be long, need not be searched.
  const start = wentBackInTerm === 0 ? bookmark?.bytes : 0;
  for await (const entry of readEvents(path, 'went-back', start)) events.push(entry);
  return rollbacksAmong(events);
}
