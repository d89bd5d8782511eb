/** Reads files of text, with any line ends. Decoded lines end with \n, the last one too. */
import { createReadStream } from 'node:fs';
import { pipeline } from 'node:stream';
import { createGunzip } from 'node:zlib';
import { createDecoder, decodeText } from '@lockstep/shared';
import { unpackingLimit } from './data-file.ts';
import { isGzipText } from './file-kinds.ts';
import { refuseData, unreadable } from './refuse-data.ts';
import { refuseText } from './refuse-text.ts';
import { checkedText, createUtf8Check } from './utf8-check.ts';

/** Whether a text begins with an object on each line. Many such files are called .json. */
export const areLinesOfJson = (start: string): boolean => /^\s*\{.*\}\s*\n\s*\{/.test(start);

export const defaultStartBytes = 2 ** 18;

/** Reads the first bytes of a file as text, whatever the file holds. */
export async function startOfText(
  path: string,
  encoding: string | undefined,
  startBytes = defaultStartBytes,
): Promise<string> {
  let bytes = Buffer.alloc(0);
  for await (const piece of bytesOf(path, startBytes)) {
    bytes = Buffer.concat([bytes, piece]).subarray(0, startBytes);
    if (bytes.length === startBytes) break;
  }
  const text = decodeText(bytes, encoding).replace(/\r\n?/g, '\n');
  return bytes.length < startBytes && !text.endsWith('\n') ? `${text}\n` : text;
}

/**
 * Whether the start of a file is that of a text. Almost all other files have control characters
 * there. DOS ended texts with 26.
 */
export const isTextual = (start: string): boolean =>
  // oxlint-disable-next-line no-control-regex -- control characters are what it looks for.
  start.length > 1 && !/[\x00-\x08\x0e-\x19\x1c-\x1f\x7f]/.test(start);

/**
 * Decodes a file of text in pieces of about 1 MB. Throws `data-invalid` if the file is not text.
 */
export async function* readText(
  path: string,
  encoding: string | undefined,
): AsyncGenerator<string> {
  const decode = createLineDecoder(encoding);
  const refuse = (): Promise<never> => refuseText(path, encoding, () => bytesOf(path));
  for await (const bytes of bytesOf(path)) {
    const piece = decode(bytes) ?? (await refuse());
    if (piece !== '') yield piece;
  }
  const last = decode() ?? (await refuse());
  if (last !== '') yield last;
}

/** Throws `data-invalid` if a file is not text in this encoding, or else its first `pieces`. */
export async function checkText(
  path: string,
  encoding: string | undefined,
  pieces = Infinity,
): Promise<void> {
  let count = 0;
  for await (const _ of readText(path, encoding)) if ((count += 1) === pieces) return;
}

/**
 * Returns a function that decodes the next piece of a file of data, or without bytes its end. That
 * gives undefined if the file is not text in this encoding.
 */
export function createLineDecoder(
  encoding: string | undefined,
): (bytes?: Uint8Array) => string | undefined {
  const decode = createDecoder(encoding, true);
  const withUnixLines = createLineEnds();
  const isUtf8 = createUtf8Check(encoding);
  return (bytes) => {
    if (isUtf8(bytes) && bytes === undefined) return undefined;
    const text = checkedText(() => decode(bytes));
    return text === undefined ? undefined : withUnixLines(text, bytes === undefined);
  };
}

/** Decodes a whole file of data, and keeps its line ends. Undefined if it is not text in this encoding. */
export function decodeWhole(bytes: Uint8Array, encoding: string | undefined): string | undefined {
  const decode = createDecoder(encoding, true);
  const isUtf8 = createUtf8Check(encoding);
  if (bytes.length > 0 && isUtf8(bytes) && isUtf8()) return undefined;
  return checkedText(() => decode(bytes) + decode());
}

/**
 * Returns a function that gives the pieces of a text \n at the end of each line, also of the last
 * one.
 */
function createLineEnds(): (piece: string, isLast: boolean) => string {
  /** A \r at the end of the last piece, held back since \n may follow. */
  let held = '';
  let isLineOpen = false;
  return (piece, isLast) => {
    const text = held + piece;
    held = !isLast && text.endsWith('\r') ? '\r' : '';
    const lines = text.includes('\r')
      ? text.slice(0, text.length - held.length).replace(/\r\n?/g, '\n')
      : text;
    if (lines !== '') isLineOpen = !lines.endsWith('\n');
    return isLast && isLineOpen ? `${lines}\n` : lines;
  };
}

/** Reads a file in pieces, unpacked if it is gzip. */
async function* bytesOf(path: string, pieceBytes = 2 ** 20): AsyncGenerator<Buffer> {
  const file = createReadStream(path, { highWaterMark: pieceBytes });
  // Errors of the pipeline reach the loop below.
  const pieces: AsyncIterable<Buffer> = isGzipText(path)
    ? pipeline(file, createGunzip({ chunkSize: pieceBytes }), () => {})
    : file;
  let count = 0;
  try {
    for await (const piece of pieces) {
      if (
        (count += piece.length) >
        Math.max(unpackingLimit.bytes, unpackingLimit.ratio * file.bytesRead)
      )
        throw new Error(
          `it unpacks to more than ${unpackingLimit.ratio} times its size, which is the limit`,
        );
      yield piece;
    }
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).syscall !== undefined) unreadable(path, cause);
    refuseData(
      `${path} cannot be unpacked: ${(cause as Error).message}. Fetch it again, or unpack it yourself.`,
      cause,
    );
  }
}
