/**
 * Downloads one file: resumes after a broken connection or a killed process, and checks its hash.
 * How the bytes are asked for, and what the user is told, is the caller's part.
 */
import type { FileHandle } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { writeAt } from './files.ts';

/** The answer to one request for a file. */
export interface DownloadPart {
  /** Offset of its first byte: the one that was asked for, or 0 if the server knows no ranges. */
  readonly start: number;
  readonly pieces: AsyncIterable<Uint8Array>;
}

export interface ResumableDownload {
  /** Size of the whole file, if it is known. */
  readonly bytes: number | undefined;
  /** Requests the file from byte `start` on. */
  readonly open: (start: number) => Promise<DownloadPart>;
  /**
   * Whether the file on disk has the right hash. Without a hash nothing would show that two parts
   * belong to the same file, so such a download never resumes.
   */
  readonly verify: (() => Promise<boolean>) | undefined;
  /**
   * Decides what follows an error of `open`, of its pieces or of the disk. Returns the pause before
   * the next attempt in ms, or throws to give up.
   */
  readonly retryAfterMs: (failure: DownloadFailure) => number;
  readonly onProgress: (doneBytes: number) => void;
  /** Called when a resumed file has the wrong hash, before all of it is downloaded again. */
  readonly onRestart: () => void;
  /** Ends a pause between attempts. */
  readonly signal?: AbortSignal;
}

export interface DownloadFailure {
  readonly error: unknown;
  /** Bytes on disk. */
  readonly doneBytes: number;
  /** Attempts in a row that came no further than earlier ones: 0 if this one did. */
  readonly stalls: number;
}

/**
 * Completes the file of `handle`, which may hold its beginning. Resolves with whether it has the
 * right hash; if not, the file is left empty.
 */
export async function resumeDownload(
  handle: FileHandle,
  download: ResumableDownload,
): Promise<boolean> {
  const isResumed = (await resumableBytes(handle, download)) > 0;
  await fill(handle, download);
  if (download.verify === undefined || (await download.verify())) return true;
  await handle.truncate(0);
  if (!isResumed) return false;
  // What an earlier process left may have been damaged by a power loss.
  download.onRestart();
  return resumeDownload(handle, download);
}

async function resumableBytes(handle: FileHandle, { verify }: ResumableDownload): Promise<number> {
  return verify === undefined ? 0 : (await handle.stat()).size;
}

/** Repeats the request until the file has come to its end, or the caller gives up. */
async function fill(handle: FileHandle, download: ResumableDownload): Promise<void> {
  const { bytes = Infinity, signal } = download;
  let start = await resumableBytes(handle, download);
  let furthest = start;
  let stalls = 0;
  while (start === 0 || start < bytes) {
    try {
      return await write(handle, await download.open(start), download);
    } catch (error) {
      signal?.throwIfAborted();
      start = await resumableBytes(handle, download);
      stalls = start > furthest ? 0 : stalls + 1;
      furthest = Math.max(furthest, start);
      const doneBytes = (await handle.stat()).size;
      await sleep(download.retryAfterMs({ error, doneBytes, stalls }), undefined, { signal });
    }
  }
}

async function write(
  handle: FileHandle,
  { start, pieces }: DownloadPart,
  { onProgress }: ResumableDownload,
): Promise<void> {
  await handle.truncate(start);
  let done = start;
  for await (const piece of pieces) {
    await writeAt(handle, piece, done);
    done += piece.length;
    onProgress(done);
  }
}
