/**
 * Downloads one file: resumes after a broken connection or a killed process, checks its hash, and
 * puts it in place only when whole.
 */
import { type FileHandle, rm, statfs } from 'node:fs/promises';
import { dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  createProgressBar,
  exists,
  LockstepError,
  makeDirectory,
  type ProgressBar,
  renamePatiently,
  type LogLine,
  sizeText,
  syncDirectory,
  systemErrorCode,
  withFile,
  writeAt,
} from '@lockstep/shared';
import { askContent, backoffsMs, type Hub } from './client.ts';
import { hasHash } from './file-hash.ts';
import { claimPartial, releasePartial } from './partial-file.ts';
import { isSet } from './settings.ts';
import { cannotFetch } from './source.ts';

export interface Download {
  readonly hub: Hub;
  readonly revision: string;
  /** The name of the file in the model's repository. */
  readonly file: string;
  /**
   * Without a hash nothing would show that two parts belong to the same file, so such a download
   * never resumes.
   */
  readonly hash: string | undefined;
  readonly bytes: number | undefined;
  readonly destination: string;
}

/** The most that is downloaded of a file whose length the server does not say. */
const maximumUnknownBytes = 2 ** 26;

/** Throws `init-invalid`, or errors of the operating system. */
export async function download(request: Download, logLine: LogLine): Promise<void> {
  const { file, hash, bytes, destination } = request;
  const progress = createProgressBar(file, logLine, !isSet('HF_HUB_DISABLE_PROGRESS_BARS'));
  const logAboveBar: LogLine = (sentence, isWarning) => {
    progress.clear();
    logLine(sentence, isWarning);
  };
  await makeDirectory(dirname(destination));
  const partial = await claimPartial(destination, (done) => progress.update(done, bytes)).finally(
    progress.clear,
  );
  if (partial === undefined) return;
  try {
    await withFile(partial, 'r+', (handle) =>
      fill(handle, partial, request, progress, logAboveBar),
    );
    await renamePatiently(partial, destination);
    await syncDirectory(dirname(destination));
  } catch (error) {
    const isKept =
      hash !== undefined && error instanceof LockstepError && error.code === 'init-invalid';
    await (isKept ? releasePartial(partial, destination) : rm(partial, { force: true })).catch(
      () => {},
    );
    // A process that was suspended for long finds that another has taken its download over.
    if (systemErrorCode(error) === 'ENOENT' && !(await exists(partial)))
      return await download(request, logLine);
    throw error;
  } finally {
    progress.clear();
  }
}

/**
 * Brings the whole file into `handle`. Gives up after several attempts in a row that come no
 * further than earlier ones.
 */
async function fill(
  handle: FileHandle,
  partial: string,
  request: Download,
  progress: ProgressBar,
  logLine: LogLine,
): Promise<void> {
  const { hub, file, hash, bytes } = request;
  const named = bytes === undefined ? file : `${file} (${sizeText(bytes)})`;
  let done = hash === undefined ? 0 : (await handle.stat()).size;
  let furthest = done;
  let failures = 0;
  let isResumed = done > 0;
  logLine(
    `Fetching ${named} from ${hub.origin}${isResumed ? `, resuming after ${sizeText(done)}` : ''}`,
  );
  for (;;) {
    const isWhole =
      (done > 0 && done === bytes) || (await receive(handle, done, request, progress, logLine));
    done = (await handle.stat()).size;
    if (isWhole) {
      if (hash === undefined || (await hasHash(partial, hash))) return handle.sync();
      await handle.truncate(0);
      if (!isResumed)
        cannotFetch(
          hub.source,
          `${named} arrived with another hash than ${hub.origin} gives for it. Try again, or use another mirror`,
        );
      // What an earlier process left may have been damaged by a power loss.
      logLine(`${named} has the wrong hash after resuming. Fetching all of it again.`, true);
      [done, furthest, isResumed] = [0, 0, false];
      continue;
    }
    const problem = `the connection to ${hub.origin} ended after ${sizeText(done)} of ${named}`;
    const hasAdvanced = hash !== undefined && done > furthest;
    [furthest, failures] = hasAdvanced ? [done, 0] : [furthest, failures + 1];
    if (failures === backoffsMs.length - 1)
      cannotFetch(
        hub.source,
        `${problem}. Try again${hash === undefined ? '' : ': the download will resume'}`,
      );
    logLine(`Trying again: ${problem}.`, true);
    if (!hasAdvanced) await sleep(backoffsMs[failures - 1]);
    if (hash === undefined) done = 0;
  }
}

/**
 * Writes what one request brings, from byte `from` on. Resolves with whether the file has come to
 * its end.
 */
async function receive(
  handle: FileHandle,
  from: number,
  request: Download,
  progress: ProgressBar,
  logLine: LogLine,
): Promise<boolean> {
  const { hub, revision, file, destination } = request;
  const { body, start, bytes: stated } = await askContent(hub, revision, file, from, logLine);
  const bytes = request.bytes ?? stated;
  const reader = body.getReader();
  try {
    await handle.truncate(start);
    const { bavail, bsize } = await statfs(dirname(destination));
    if (bytes !== undefined && bytes - start > bavail * bsize)
      throw new LockstepError(
        'disk',
        `${sizeText(bytes - start)} are needed, and ${sizeText(bavail * bsize)} free`,
      );
    for (let done = start; ;) {
      const read = await reader.read().catch(() => undefined);
      if (read === undefined) return false;
      if (read.done) return done >= (bytes ?? 0);
      const piece = read.value as Uint8Array;
      if (done + piece.length > (bytes ?? maximumUnknownBytes))
        cannotFetch(hub.source, `${hub.origin} sends more of ${file} than there can be. Try again`);
      await writeAt(handle, piece, done);
      done += piece.length;
      progress.update(done, bytes);
    }
  } finally {
    await reader.cancel().catch(() => {});
  }
}
