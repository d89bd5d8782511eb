/**
 * Downloads pinned wheels. What has arrived stays on disk, so that a broken connection, Ctrl-C or a
 * kill costs nothing.
 */
import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { appendFile, mkdir, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { createProgressBar, failureReason, sizeText, withFile, writeAt } from '@lockstep/shared';
import { Failure } from './failure.ts';
import { totalBytes, type Wheel } from './pins.ts';
import { PassingFailure, shown, type Sources } from './sources.ts';

export interface Downloads {
  readonly directory: string;
  readonly sources: Sources;
  readonly logLine: (line: string) => void;
  readonly signal: AbortSignal;
  /** Pauses between attempts that bring nothing new. */
  readonly waitsMs?: readonly number[];
}

type OnProgress = (doneBytes: number) => void;

const defaultWaitsMs = [500, 2000, 5000];

/** The bytes of a wheel that earlier attempts have left. */
export async function downloadedBytes(directory: string, { file }: Wheel): Promise<number> {
  return (await stat(join(directory, file)).catch(() => undefined))?.size ?? 0;
}

/** Afterwards each wheel lies in the directory under its name, and has its hash. */
export async function downloadWheels(
  wheels: readonly Wheel[],
  downloads: Downloads,
): Promise<void> {
  const bar = createProgressBar('TensorFlow', downloads.logLine);
  const logLine = (line: string): void => {
    bar.clear();
    downloads.logLine(line);
  };
  await mkdir(downloads.directory, { recursive: true });
  try {
    for (const [index, wheel] of wheels.entries()) {
      const before = totalBytes(wheels.slice(0, index));
      await downloadWheel(wheel, { ...downloads, logLine }, (done) =>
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
  onProgress: OnProgress,
): Promise<void> {
  const path = join(downloads.directory, wheel.file);
  const isResumed = (await downloadedBytes(downloads.directory, wheel)) > 0;
  await fill(wheel, downloads, onProgress);
  const hash = createHash('sha256');
  for await (const piece of createReadStream(path, {
    highWaterMark: 2 ** 20,
    signal: downloads.signal,
  }))
    hash.update(piece as Buffer);
  if (hash.digest('hex') === wheel.sha256) return;
  await rm(path);
  if (!isResumed)
    throw new Failure(
      `The downloaded ${wheel.file} is not the file that was pinned (its SHA-256 differs); check the mirror or the proxy.`,
    );
  // A power loss may have damaged what was there.
  downloads.logLine(`${wheel.file} has the wrong hash after resuming; downloading all of it again`);
  await downloadWheel(wheel, downloads, onProgress);
}

/** Gives up after several attempts in a row that come no further than earlier ones. */
async function fill(wheel: Wheel, downloads: Downloads, onProgress: OnProgress): Promise<void> {
  const { directory, logLine, signal, waitsMs = defaultWaitsMs } = downloads;
  let furthest = await downloadedBytes(directory, wheel);
  for (let failures = 0; furthest < wheel.bytes; failures += 1) {
    try {
      return await receive(wheel, downloads, onProgress);
    } catch (error) {
      signal.throwIfAborted();
      const done = await downloadedBytes(directory, wheel);
      if (done > furthest) [furthest, failures] = [done, 0];
      if (!(error instanceof PassingFailure) || failures === waitsMs.length) throw error;
      logLine(`Trying again: ${wheel.name} did not arrive`);
      await sleep(waitsMs[failures], undefined, { signal });
    }
  }
}

/**
 * Writes what one request brings. Ends at the pinned size: of a file that is longer, the hash will
 * tell.
 */
async function receive(
  wheel: Wheel,
  { directory, sources, logLine }: Downloads,
  onProgress: OnProgress,
): Promise<void> {
  const path = join(directory, wheel.file);
  const address = await sources.find(wheel);
  const { start, pieces } = await sources.open(address, await downloadedBytes(directory, wheel));
  const from = address.protocol === 'file:' ? shown(new URL('.', address)) : address.origin;
  const resuming = start === 0 ? '' : `, resuming after ${sizeText(start)}`;
  logLine(
    `Downloading ${wheel.name} ${wheel.version} (${sizeText(wheel.bytes)}) from ${from}${resuming}`,
  );
  await appendFile(path, '');
  await withFile(path, 'r+', async (handle) => {
    await handle.truncate(start);
    let done = start;
    for await (const piece of unbroken(pieces, from)) {
      await writeAt(handle, piece, done);
      onProgress((done += piece.length));
      if (done >= wheel.bytes) return;
    }
  });
}

/** Tells a connection that breaks from a disk that fails. */
async function* unbroken(
  pieces: AsyncIterable<Uint8Array>,
  from: string,
): AsyncIterable<Uint8Array> {
  try {
    yield* pieces;
  } catch (cause) {
    const problem = `The connection to ${from} ended early (${failureReason(cause as Error)})`;
    throw new PassingFailure(`${problem}; run it again, and the download will resume.`, { cause });
  }
}
