/**
 * Downloads one file of the hub into a partial file, which one process holds at a time, and puts it
 * in place only when whole. Other processes, also of other hosts, wait for it.
 */
import { statSync } from 'node:fs';
import { appendFile, type FileHandle, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import {
  closeCache,
  createProgressBar,
  type DownloadFailure,
  type DownloadPart,
  exists,
  freeBytesAt,
  isHeldRename,
  type Lease,
  LockstepError,
  type Logger,
  makeDirectory,
  type ProgressBar,
  renamePatiently,
  resumeDownload,
  sizeText,
  syncDirectory,
  tryLeaseWithLock,
  withFile,
} from '@lockstep/shared';
import { askContent, backoffsMs, type Content, type Hub } from './client.ts';
import { hasHash } from './file-hash.ts';
import { isSet } from './settings.ts';
import { cannotFetch } from './source.ts';

export interface Download {
  readonly hub: Hub;
  readonly revision: string;
  /** The name of the file in the model's repository. */
  readonly file: string;
  /** Without a hash, the download never resumes. */
  readonly hash: string | undefined;
  readonly bytes: number | undefined;
  readonly destination: string;
}

/** The most that is downloaded of a file whose length the server does not say. */
const maximumUnknownBytes = 2 ** 26;

/** The connection ended, or fell silent, before the file did. */
class BrokenConnection extends Error {}

/** Downloads the file. Throws `init-invalid`, or errors of the operating system. */
export async function download(request: Download, log: Logger): Promise<void> {
  const { file, hash, bytes, destination } = request;
  const progress = createProgressBar(file, log, !isSet('HF_HUB_DISABLE_PROGRESS_BARS'));
  // Not huggingface_hub's own `.incomplete`, which it guards with a lock of its own.
  const partial = `${destination}.lockstep.incomplete`;
  const onWatch = (): void =>
    progress.update(statSync(partial, { throwIfNoEntry: false })?.size ?? 0, bytes);
  while (!(await exists(destination))) {
    await makeDirectory(dirname(destination));
    closeCache();
    const lease = await tryLeaseWithLock(`${destination}.lockstep.lock`, { onWatch });
    if ('holder' in lease) continue;
    try {
      if (await exists(destination)) return;
      await appendFile(partial, '');
      await withFile(partial, 'r+', (handle) => fill(handle, partial, request, lease, progress));
      // A process that was suspended for long finds that another has taken its download over.
      if (!(await lease.isHeld())) continue;
      await renamePatiently(partial, destination);
      await syncDirectory(dirname(destination));
    } catch (error) {
      if (!(await lease.isHeld())) continue;
      const isKept =
        hash !== undefined &&
        (isHeldRename(error) || (error instanceof LockstepError && error.code === 'init-invalid'));
      if (!isKept) await rm(partial, { force: true }).catch(() => {});
      throw error;
    } finally {
      progress.clear();
      await lease.release();
    }
  }
  progress.clear();
}

const nameOf = ({ file, bytes }: Download): string =>
  bytes === undefined ? file : `${file} (${sizeText(bytes)})`;

/** Brings the whole file into `handle`. */
async function fill(
  handle: FileHandle,
  partial: string,
  request: Download,
  lease: Lease,
  { log, update }: ProgressBar,
): Promise<void> {
  const { hub, revision, file, hash } = request;
  const name = nameOf(request);
  const done = hash === undefined ? 0 : (await handle.stat()).size;
  log.info(
    `Fetching ${name} from ${hub.origin}${done > 0 ? `, resuming after ${sizeText(done)}` : ''}`,
  );
  let { bytes } = request;
  let hasStalled = false;
  const isIntact = await resumeDownload(handle, {
    bytes,
    async open(start): Promise<DownloadPart> {
      const content = await askContent(hub, revision, file, { start, hasStalled }, log);
      // The file is cut at `start` next, and another process may have put it in place by now.
      if (!(await lease.isHeld())) {
        await content.body.cancel();
        throw new Error('Another process has taken the download over.');
      }
      bytes = request.bytes ?? content.bytes;
      return { start: content.start, pieces: piecesOf({ ...content, bytes }, request) };
    },
    verify: hash === undefined ? undefined : () => hasHash(partial, hash),
    retryAfterMs: (failure) => {
      hasStalled = failure.stalls > 0;
      return retryAfterMs(failure, request, log);
    },
    onProgress: (doneBytes) => update(doneBytes, bytes),
    onRestart: () =>
      log.warn(`${name} has the wrong hash after resuming. Fetching all of it again.`),
  });
  if (!isIntact)
    cannotFetch(
      hub.source,
      `${name} does not match the hash that ${hub.origin} lists for it. Try again, or use another mirror`,
    );
  await handle.sync();
}

/** Retries a broken connection, until several attempts in a row have brought nothing new. */
function retryAfterMs(
  { error, doneBytes, stalls }: DownloadFailure,
  request: Download,
  log: Logger,
): number {
  if (!(error instanceof BrokenConnection)) throw error;
  const { hub, hash } = request;
  const problem = `the connection to ${hub.origin} ended after ${sizeText(doneBytes)} of ${nameOf(request)}`;
  if (stalls === backoffsMs.length)
    cannotFetch(
      hub.source,
      `${problem}. Try again${hash === undefined ? '' : ': the download will resume'}`,
    );
  log.warn(`Trying again: ${problem}.`);
  return backoffsMs[stalls]!;
}

/** Reads the body of one answer. Throws if the disk lacks room for it, or it has the wrong length. */
async function* piecesOf(
  { body, start, bytes }: Content,
  { hub, file, destination }: Download,
): AsyncIterable<Uint8Array> {
  const reader = body.getReader();
  try {
    const freeBytes = await freeBytesAt(dirname(destination));
    if (bytes !== undefined && bytes - start > freeBytes)
      throw new LockstepError(
        'disk',
        `${sizeText(bytes - start)} are needed, and ${sizeText(freeBytes)} free`,
      );
    for (let done = start; ;) {
      const read = await reader.read().catch(() => undefined);
      if (read === undefined || (read.done && done < (bytes ?? 0))) throw new BrokenConnection();
      if (read.done) return;
      const piece = read.value as Uint8Array;
      done += piece.length;
      if (done > (bytes ?? maximumUnknownBytes))
        cannotFetch(
          hub.source,
          `${hub.origin} sends more bytes of ${file} than expected. Try again`,
        );
      yield piece;
    }
  } finally {
    await reader.cancel().catch(() => {});
  }
}
