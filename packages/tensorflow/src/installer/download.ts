/**
 * Downloads pinned wheels. What has arrived stays on disk, so that a broken connection, Ctrl-C or a
 * kill costs nothing.
 */
import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { appendFile, mkdir, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import {
  createProgressBar,
  type DownloadPart,
  failureReason,
  type Logger,
  resumeDownload,
  sizeText,
  withFile,
} from '@lockstep/shared';
import { Failure } from './failure.ts';
import { totalBytes, type Wheel } from './pins.ts';
import { PassingFailure, shown, type Sources } from './sources.ts';

export interface Downloads {
  readonly directory: string;
  readonly sources: Sources;
  readonly log: Logger;
  readonly signal: AbortSignal;
  /** Pauses between attempts that bring nothing new. */
  readonly waitsMs?: readonly number[];
}

const defaultWaitsMs = [500, 2000, 5000];

/** The bytes of a wheel that earlier attempts have left. */
export async function downloadedBytes(directory: string, { file }: Wheel): Promise<number> {
  return (await stat(join(directory, file)).catch(() => undefined))?.size ?? 0;
}

/** Downloads each wheel into the directory, under its name, and checks its hash. */
export async function downloadWheels(
  wheels: readonly Wheel[],
  downloads: Downloads,
): Promise<void> {
  const bar = createProgressBar('TensorFlow', downloads.log);
  await mkdir(downloads.directory, { recursive: true });
  try {
    for (const [index, wheel] of wheels.entries()) {
      const before = totalBytes(wheels.slice(0, index));
      await downloadWheel(wheel, { ...downloads, log: bar.log }, (done) =>
        bar.update(before + done, totalBytes(wheels)),
      );
    }
  } finally {
    bar.clear();
  }
}

async function downloadWheel(
  wheel: Wheel,
  downloads: Downloads,
  onProgress: (doneBytes: number) => void,
): Promise<void> {
  const { directory, log, signal, waitsMs = defaultWaitsMs } = downloads;
  const path = join(directory, wheel.file);
  await appendFile(path, '');
  // Index of the last pause. An attempt that brings something new begins them anew.
  let retries = -1;
  const isIntact = await withFile(path, 'r+', (handle) =>
    resumeDownload(handle, {
      bytes: wheel.bytes,
      open: (start) => openWheel(wheel, start, downloads),
      verify: async () => (await sha256Of(path, signal)) === wheel.sha256,
      retryAfterMs({ error, stalls }) {
        retries = stalls === 0 ? 0 : retries + 1;
        const waitMs = waitsMs[retries];
        if (!(error instanceof PassingFailure) || waitMs === undefined) throw error;
        log.warn(`Trying again: the download of ${wheel.name} failed`);
        return waitMs;
      },
      onProgress,
      onRestart: () =>
        log.warn(`${wheel.file} has the wrong hash after resuming; downloading all of it again`),
      signal,
    }),
  );
  if (isIntact) return;
  await rm(path);
  throw new Failure(
    `The downloaded ${wheel.file} does not have the expected SHA-256; check the mirror or the proxy.`,
  );
}

async function sha256Of(path: string, signal: AbortSignal): Promise<string> {
  const hash = createHash('sha256');
  for await (const piece of createReadStream(path, { highWaterMark: 2 ** 20, signal }))
    hash.update(piece as Buffer);
  return hash.digest('hex');
}

/** Finds a wheel, and requests it from byte `offset` on. */
async function openWheel(
  wheel: Wheel,
  offset: number,
  { sources, log }: Downloads,
): Promise<DownloadPart> {
  const address = await sources.find(wheel);
  const { start, pieces } = await sources.open(address, offset);
  const from = address.protocol === 'file:' ? shown(new URL('.', address)) : address.origin;
  const resuming = start === 0 ? '' : `, resuming after ${sizeText(start)}`;
  log.info(
    `Downloading ${wheel.name} ${wheel.version} (${sizeText(wheel.bytes)}) from ${from}${resuming}`,
  );
  return { start, pieces: upTo(wheel.bytes - start, pieces, from) };
}

/**
 * Passes pieces on until `bytes` have come: of a file that is longer, the hash will tell. Turns a
 * broken connection into a `PassingFailure`, which a failing disk is not.
 */
async function* upTo(
  bytes: number,
  pieces: AsyncIterable<Uint8Array>,
  from: string,
): AsyncIterable<Uint8Array> {
  let missing = bytes;
  try {
    for await (const piece of pieces) {
      yield piece;
      missing -= piece.length;
      if (missing <= 0) return;
    }
  } catch (cause) {
    const problem = `The connection to ${from} ended early (${failureReason(cause as Error)})`;
    throw new PassingFailure(`${problem}; run the command again, and the download will resume.`, {
      cause,
    });
  }
}
