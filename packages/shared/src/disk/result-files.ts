/**
 * Writes a command's results to paths that the user names, and never over the user's own files.
 * Each folder has a record with the SHA-256 of every result in it. A line is appended before its
 * file comes into place, so a kill leaves no unrecorded result, and commands can share a folder.
 */
import { createHash } from 'node:crypto';
import { appendFileSync, createReadStream, lstatSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { sha256 as hashOf } from '../numbers/sha256.ts';
import { LockstepError } from '../program/errors.ts';
import type { Logger } from '../program/logger.ts';
import {
  ignoring,
  makeDirectory,
  onDisk,
  writeFileAtomically,
  writeFileUnflushed,
} from './files.ts';
import { objectIn } from './json.ts';

export const resultRecordName = '.lockstep-results.jsonl';

interface ResultOptions {
  /** The flag that names the destination, such as `--to`. */
  readonly flag: string;
  readonly log: Pick<Logger, 'warn'>;
}

export interface ResultFiles {
  /** Throws `usage` if one of these files may not be replaced. Call it before the first `write`. */
  check(paths: Iterable<string>): Promise<void>;
  /** Whether the file is an unchanged result that was written with this `source`. */
  isUpToDate(path: string, source: string): Promise<boolean>;
  /** What the record says of a file, if that is an unchanged result. */
  originOf(path: string): Promise<ResultOrigin | undefined>;
  /**
   * Writes a file atomically, and makes its folder. Warns if that replaces the result of another
   * `input`. Throws as `check` does, or `disk`.
   */
  write(
    path: string,
    content: Uint8Array | string | AsyncIterable<string>,
    source?: string,
    input?: string,
  ): Promise<void>;
  /** As `write`, into a folder that exists, with the speed and the risk of `writeFileUnflushed`. */
  writeUnflushed(path: string, content: Uint8Array | string): Promise<void>;
}

interface ResultOrigin {
  /** Identifies all that the result was computed from, the model included. */
  readonly source?: string | undefined;
  /** Names the data that it was computed from, such as a real path. */
  readonly input?: string | undefined;
}

interface Entry extends ResultOrigin {
  readonly sha256?: unknown;
}

const refusals = {
  foreign: 'which Lockstep has no record of writing',
  changed: 'which has changed since Lockstep wrote it',
  special: 'which is not a regular file',
} as const;
type FileState = 'replaceable' | keyof typeof refusals;

/** Reads the record of each folder once. */
function openRecords() {
  const records = new Map<string, Promise<Map<unknown, Entry[]>>>();
  async function entriesOf(path: string): Promise<Entry[]> {
    const [folder, name] = [dirname(resolve(path)), basename(path)];
    if (!records.has(folder)) records.set(folder, readRecord(join(folder, resultRecordName)));
    const record = await records.get(folder)!;
    if (!record.has(name)) record.set(name, []);
    return record.get(name)!;
  }
  return {
    entriesOf,
    /** The last entry that has the file's present content. */
    async entryOf(path: string): Promise<Entry | undefined> {
      const entries = await entriesOf(path);
      const sha256 = entries.length === 0 ? undefined : await hashFile(path);
      return entries.findLast((entry) => entry.sha256 === sha256);
    },
    async append(path: string, entry: Entry): Promise<void> {
      const entries = await entriesOf(path);
      const [line, last] = [entry, entries.at(-1)].map((each) =>
        JSON.stringify({ name: basename(path), ...each }),
      );
      if (line === last) return;
      // The line break comes first, to end a line that a full disk has cut off.
      appendFileSync(join(dirname(path), resultRecordName), `\n${line}`);
      entries.push(entry);
    },
  };
}

export function openResultFiles({ flag, log }: ResultOptions): ResultFiles {
  const { entriesOf, entryOf, append } = openRecords();
  let hasWarned = false;

  async function stateOf(path: string): Promise<FileState> {
    const stats = await onDisk(path, async () => lstatSync(path, { throwIfNoEntry: false }));
    if (stats?.isFile() === false) return 'special';
    // An empty file, as mktemp makes it, holds nothing to lose.
    if (stats === undefined || stats.size === 0) return 'replaceable';
    if ((await entriesOf(path)).length === 0) return 'foreign';
    return (await entryOf(path)) === undefined ? 'changed' : 'replaceable';
  }

  async function check(paths: Iterable<string>): Promise<void> {
    const refused: string[] = [];
    for (const path of paths) {
      const state = await stateOf(path);
      if (state !== 'replaceable') refused.push(`${path}, ${refusals[state]}`);
    }
    if (refused.length === 0) return;
    const [more, them] =
      refused.length > 1 ? [`, and ${refused.length - 1} more`, 'those files'] : ['', 'that file'];
    throw new LockstepError(
      'usage',
      `The results would overwrite ${refused[0]}${more}. Give ${flag} another path, or move ${them} away.`,
    );
  }

  /** Checks the path again, since computing takes time, and records its next content. */
  async function claim(path: string, entry: Entry): Promise<void> {
    await check([path]);
    const replaced = hasWarned || entry.input === undefined ? undefined : await entryOf(path);
    if (replaced !== undefined && isOfOtherInput(replaced, entry)) {
      log.warn(
        `${path} held the result of ${replaced.input}, which that of ${entry.input} replaces. To keep the results of several inputs, give each its own ${flag}.`,
      );
      hasWarned = true;
    }
    await append(path, entry);
  }

  return {
    check,
    originOf: entryOf,
    async isUpToDate(path, source) {
      const entries = (await entriesOf(path)).filter((entry) => entry.source === source);
      const sha256 = entries.length === 0 ? undefined : await hashFile(path);
      return entries.some((entry) => entry.sha256 === sha256);
    },
    async write(path, content, source, input) {
      const isWhole = typeof content === 'string' || content instanceof Uint8Array;
      async function* recorded(): AsyncGenerator<Uint8Array | string> {
        const hash = createHash('sha256');
        for await (const piece of isWhole ? [content] : content) {
          hash.update(piece);
          yield piece;
        }
        await claim(path, { sha256: hash.digest('hex'), source, input });
      }
      await makeDirectory(dirname(path));
      await writeFileAtomically(path, recorded());
    },
    async writeUnflushed(path, content) {
      await onDisk(path, () => claim(path, { sha256: hashOf(content) }));
      await writeFileUnflushed(path, content);
    },
  };
}

const isOfOtherInput = (one: Entry, other: Entry): boolean =>
  one.sha256 !== other.sha256 && one.input !== other.input && one.input !== undefined;

/** The entries of a record, by the names of their files. */
async function readRecord(path: string): Promise<Map<unknown, Entry[]>> {
  const text = (await onDisk(path, () => ignoring(readFile(path, 'utf8'), 'ENOENT'))) ?? '';
  const record = new Map<unknown, Entry[]>();
  for (const entry of text.split('\n').map(objectIn)) {
    if (entry === undefined) continue;
    if (!record.has(entry['name'])) record.set(entry['name'], []);
    record.get(entry['name'])!.push(entry);
  }
  return record;
}

/** Undefined if the file is missing. */
function hashFile(path: string): Promise<string | undefined> {
  const read = async (): Promise<string> => {
    const hash = createHash('sha256');
    for await (const piece of createReadStream(path)) hash.update(piece as Buffer);
    return hash.digest('hex');
  };
  return onDisk(path, () => ignoring(read(), 'ENOENT'));
}
