/** Sums up a file of lines as it grows, from where an earlier process has left off. */
import { stat } from 'node:fs/promises';
import { basename } from 'node:path';
import { formatBytes, LockstepError } from '@lockstep/shared';
import { linesOf, parseLine } from '../disk/line-file.ts';
import { type Bookmark, bookmarkAt, compareWithBookmark } from './history-file.ts';

/** A line of JSON, unchecked. */
export type Line = Readonly<Record<string, unknown>>;
type Info = ((sentence: string) => void) | undefined;

/** From so many unread bytes on, a scan shows its progress, and is saved for the next command. */
export const longScanBytes = 8e6;
const progressEveryMs = 5000;
/** After how many lines of a scan the evaluations and events are condensed. */
const condenseEvery = 4096;

/** How the lines of one file are summed up. */
export interface Summarizer<Saved, Summary> {
  open(saved: Saved | undefined): Summary;
  /** `line` is undefined if it is damaged. */
  take(summary: Summary, line: Line | undefined): void;
  condense?(summary: Summary): void;
  /** Called if the file lacks lines that the summary has. */
  noteLost?(summary: Summary): void;
}

/** The steps that a summary has already, and the last one to add. */
interface StepRange {
  readonly known: number;
  readonly last: number;
}

const startOfFile: Bookmark = { bytes: 0, seam: '' };

export function followLines<Saved extends { readonly bookmark: Bookmark }, Summary>(
  path: string,
  saved: Saved | undefined,
  info: Info,
  summarizer: Summarizer<Saved, Summary>,
) {
  let summary = summarizer.open(saved);
  let bookmark = saved?.bookmark ?? startOfFile;
  return {
    summary: (): Summary => summary,
    bookmark: (): Bookmark => bookmark,
    restart: (): void => void (bookmark = startOfFile),
    save: (): Summary & { readonly bookmark: Bookmark } => ({ ...summary, bookmark }),
    async read(range?: StepRange): Promise<number> {
      const file = await compareWithBookmark(path, bookmark);
      // A shorter file has lost lines, as a mirror does whose machine died. The summary is right.
      const isWhole = file !== 'shorter';
      if (!isWhole) summarizer.noteLost?.(summary);
      if (file === 'other') summary = summarizer.open(undefined);
      const start = file === 'same' ? bookmark.bytes : 0;
      const showProgress = await startProgress(path, start, info);
      let [end, count] = [start, 0];
      try {
        for await (const line of linesOf(path, start)) {
          const value = parseLine(line);
          const step = range && value?.['step'];
          if (!line.isWhole || (typeof step === 'number' && step > range!.last)) break;
          ({ end } = line);
          if (isWhole || typeof step !== 'number' || step > range!.known)
            summarizer.take(summary, value);
          if ((count += 1) % condenseEvery > 0) continue;
          summarizer.condense?.(summary);
          showProgress(end);
        }
      } catch (error) {
        // A line without an end, such as the zeros that power loss leaves, ends the history.
        if (!(error instanceof LockstepError) || error.code !== 'resume-invalid') throw error;
      } finally {
        bookmark = await bookmarkAt(path, end);
      }
      summarizer.condense?.(summary);
      return end - start;
    },
  };
}

/** Returns the function that logs, every few seconds, how far a long scan of a file has come. */
async function startProgress(
  path: string,
  start: number,
  info: Info,
): Promise<(end: number) => void> {
  const { size = 0 } = (await stat(path).catch(() => undefined)) ?? {};
  let dueMs = 0;
  return (end) => {
    if (end - start < longScanBytes || performance.now() < dueMs) return;
    dueMs = performance.now() + progressEveryMs;
    info?.(
      `Indexing ${basename(path)}: ${Math.floor((100 * end) / size)} % of ${formatBytes(size)}.`,
    );
  };
}
