import { rmSync } from 'node:fs';
import { readdir, rename, rm, stat, statfs } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import {
  isTemporary,
  LockstepError,
  makeDirectory,
  type Say,
  syncDirectory,
  systemErrorCode,
  temporaryPrefix,
  withFile,
} from '@lockstep/shared';
import type { Network } from './network.ts';

export interface Download {
  readonly address: string;
  readonly network: Network;
  /** Access token, sent to the host of the address only: `fetch` removes it from a request that is redirected to another. */
  readonly token: string | undefined;
  readonly path: string;
  readonly say: Say;
  /** Throws the error of a download that cannot go on. `problem` is the end of its message. */
  readonly refuse: (problem: string) => never;
}

const progressMs = 5000;
/** The most that is downloaded of a file whose length the server does not say. */
const maximumUnknownBytes = 2 ** 26;
/** Temporary files that nobody has written to for so long belong to a process that was killed, and are removed. */
const abandonedAfterMs = 3_600_000;

/** Downloads a file to disk, whole or not at all. `closed`: the token gives no access to it. Throws `disk`, or what `refuse` throws. */
export async function download(request: Download): Promise<'there' | 'missing' | 'closed'> {
  const { address, network, token, path, refuse } = request;
  const { origin } = new URL(address);
  const authorization = token === undefined ? {} : { authorization: `Bearer ${token}` };
  // `fetch` gives up after ten seconds without a connection, and after five minutes without a byte.
  const options = { headers: { 'accept-encoding': 'identity', ...authorization } };
  const { ok, status, headers, body } = await network.fetch(address, options).catch((error: Error) => {
    const advice = adviceOn(error, network);
    return refuse(`${origin} does not answer (${reasonOf(error)}). ${advice}, set HF_ENDPOINT to a mirror, or give a folder that has it`);
  });
  if (!ok || body === null) {
    await body?.cancel();
    if (status === 401 || headers.get('x-error-code') === 'GatedRepo') return 'closed';
    if ([403, 404].includes(status)) return 'missing';
    const by = network.proxy === undefined ? origin : `${origin}, or the proxy ${network.proxy},`;
    return refuse(`${by} answers with the status ${status}. Try again later`);
  }
  const stated = headers.has('content-encoding') ? null : headers.get('content-length');
  const length = stated === null ? undefined : Number(stated);
  try {
    await writeWhole(path, length, received(body, length, origin, request));
  } catch (error) {
    await body.cancel().catch(() => {});
    throw error;
  }
  return 'there';
}

/** Passes on the bytes of a download as they arrive, reports the progress, and checks the length. */
async function* received(
  body: AsyncIterable<Uint8Array>,
  length: number | undefined,
  origin: string,
  { path, say, refuse }: Download,
): AsyncGenerator<Uint8Array> {
  const all = length === undefined ? basename(path) : `${basename(path)} (${sizeText(length)})`;
  say(`Fetching ${all} from ${origin} to ${dirname(path)}`);
  let [done, toldAt] = [0, performance.now()];
  try {
    for await (const piece of body) {
      done += piece.length;
      if (done > (length ?? maximumUnknownBytes)) refuse(`${origin} sends more of ${all} than there can be. Try again`);
      if (performance.now() - toldAt > progressMs) {
        toldAt = performance.now();
        say(`Fetched ${sizeText(done)} of ${all}`);
      }
      yield piece;
    }
  } catch (error) {
    if (error instanceof LockstepError) throw error;
    refuse(`the connection to ${origin} ended after ${sizeText(done)} of ${all}. Try again`);
  }
  if (length !== undefined && done < length) refuse(`${origin} sent ${sizeText(done)} of ${all}. Try again`);
}

/** Writes a downloaded file, which is at `path` only once all of it is on disk. */
async function writeWhole(path: string, length: number | undefined, pieces: AsyncIterable<Uint8Array>): Promise<void> {
  const folder = dirname(path);
  // Another process may fetch the same file.
  const temporary = join(folder, `${temporaryPrefix}${process.pid}-${basename(path)}`);
  const removeAtExit = (): void => rmSync(temporary, { force: true });
  process.once('exit', removeAtExit);
  try {
    await makeDirectory(folder);
    await removeAbandoned(folder);
    const { bavail, bsize } = await statfs(folder);
    if (length !== undefined && length > bavail * bsize)
      refuseDisk(path, `${sizeText(length)} are needed, and ${sizeText(bavail * bsize)} free`);
    await withFile(temporary, 'w', async (file) => {
      for await (const piece of pieces) await file.writeFile(piece);
      await file.sync();
    });
    await rename(temporary, path);
    await syncDirectory(folder);
  } catch (error) {
    await rm(temporary, { force: true }).catch(() => {});
    const cause = error instanceof LockstepError ? error.cause : error;
    const code = systemErrorCode(cause);
    if (code === undefined) throw error;
    refuseDisk(path, code === 'ENOSPC' || code === 'EDQUOT' ? `the disk is full (${code})` : (cause as Error).message, cause);
  } finally {
    process.off('exit', removeAtExit);
  }
}

function refuseDisk(path: string, problem: string, cause?: unknown): never {
  const advice = 'Make room there, or set XDG_CACHE_HOME to a folder elsewhere';
  throw new LockstepError('disk', `Cannot write ${path}: ${problem}. ${advice}.`, { cause });
}

async function removeAbandoned(folder: string): Promise<void> {
  for (const name of (await readdir(folder)).filter(isTemporary)) {
    const path = join(folder, name);
    const { mtimeMs } = await stat(path).catch(() => ({ mtimeMs: Infinity }));
    if (Date.now() - mtimeMs > abandonedAfterMs) await rm(path, { recursive: true, force: true });
  }
}

/** Why a request failed: the cause under the "fetch failed" of `fetch`. */
function reasonOf(error: Error): string {
  if (error.cause instanceof Error) return reasonOf(error.cause);
  const { code } = error as { readonly code?: unknown };
  // The codes of undici, on which `fetch` is built, say less than its messages.
  return typeof code === 'string' && !code.startsWith('UND_') ? code : error.message;
}

function adviceOn(error: Error, { proxy }: Network): string {
  // Proxies that read what they pass on sign it with a certificate of their own.
  if (/CERT|SIGNATURE/.test(reasonOf(error))) return 'Give Node the certificate that your network signs with (NODE_EXTRA_CA_CERTS=FILE)';
  return proxy === undefined ? 'Check the network, name its proxy in HTTPS_PROXY' : `Check the network and the proxy ${proxy}`;
}

function sizeText(bytes: number): string {
  return bytes < 1e6 ? `${Math.ceil(bytes / 1e3)} kB` : `${(bytes / 1e6).toFixed(bytes < 1e7 ? 1 : 0)} MB`;
}
