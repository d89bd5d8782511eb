/**
 * Decodes files of text: UTF-8 or UTF-16, with any line ends. Decoded lines end with \n, the last
 * one too.
 */
import { isUtf8 } from 'node:buffer';
import { createReadStream } from 'node:fs';
import { basename, dirname } from 'node:path';
import { pipeline } from 'node:stream';
import { TextDecoder } from 'node:util';
import { createGunzip } from 'node:zlib';
import { encodingOf, shellWord, unixAdvice } from '@lockstep/shared';
import { unpackingLimit } from './data-file.ts';
import { isGzipText } from './file-kinds.ts';
import { refuseData, unreadable } from './refuse-data.ts';

/** Whether a text begins with an object on each line. Many such files are called .json. */
export const areLinesOfJson = (start: string): boolean => /^\s*\{.*\}\s*\n\s*\{/.test(start);

export const defaultStartBytes = 2 ** 18;

/** Reads the first bytes of a file as text, whatever the file holds. */
export async function startOfText(path: string, startBytes = defaultStartBytes): Promise<string> {
  let bytes = Buffer.alloc(0);
  for await (const piece of bytesOf(path, startBytes)) {
    if (piece !== undefined) bytes = Buffer.concat([bytes, piece]).subarray(0, startBytes);
    if (bytes.length === startBytes) break;
  }
  const text = new TextDecoder(encodingOf(bytes)).decode(bytes).replace(/\r\n?/g, '\n');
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
export async function* readText(path: string): AsyncGenerator<string> {
  let decoder: TextDecoder | undefined;
  const withUnixLines = createLineEnds();
  for await (const bytes of bytesOf(path)) {
    decoder ??= new TextDecoder(encodingOf(bytes ?? new Uint8Array()), { fatal: true });
    const decoded = await decode(path, decoder, bytes);
    if (decoded.includes('\0')) refuseBinary(path);
    const piece = withUnixLines(decoded, bytes === undefined);
    if (piece !== '') yield piece;
  }
}

/**
 * Returns a function that gives the pieces of a text \n at the end of each line, also of the last
 * one.
 */
export function createLineEnds(): (piece: string, isLast: boolean) => string {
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

/**
 * Reads a file in pieces, unpacked if it is gzip, followed by undefined for the end of the file.
 */
async function* bytesOf(path: string, pieceBytes = 2 ** 20): AsyncGenerator<Buffer | undefined> {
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
  yield undefined;
}

async function decode(
  path: string,
  decoder: TextDecoder,
  bytes: Buffer | undefined,
): Promise<string> {
  try {
    return decoder.decode(bytes, { stream: bytes !== undefined });
  } catch {
    if (decoder.encoding !== 'utf-8')
      refuseData(
        `${path}: the file has a UTF-16 byte-order mark, but is not valid UTF-16. Save it again as UTF-8.`,
      );
    if (bytes?.includes(0) === true) refuseBinary(path);
    const quoted = shellWord(basename(path));
    const iconv = `convert it in ${dirname(path)}: iconv -f WINDOWS-1252 -t UTF-8 ${quoted} > converted && mv converted ${quoted}`;
    refuseData(
      `${path}: ${await locationOfError(path)}, is not UTF-8, and the file has no byte-order mark. If it was saved with a Windows code page, such as 1252 for Western Europe, ${unixAdvice(iconv, 'save it again as UTF-8.')}`,
    );
  }
}

function refuseBinary(path: string): never {
  refuseData(
    `${path}: this is not a text file, despite its name: it contains NUL bytes. Save it as text, or move it away.`,
  );
}

/** Finds the first byte of a file that is not UTF-8, for a message: 'byte 28, in line 3'. */
async function locationOfError(path: string): Promise<string> {
  let byte = 1;
  let line = 1;
  let rest = Buffer.alloc(0);
  for await (const bytes of bytesOf(path)) {
    rest = Buffer.concat([rest, bytes ?? Buffer.alloc(0)]);
    // The last character may continue in the next bytes.
    const last = rest.subarray(-4).findLastIndex((value) => (value & 0xc0) !== 0x80);
    const whole =
      bytes === undefined || last < 0
        ? rest
        : rest.subarray(0, rest.length - Math.min(4, rest.length) + last);
    const isBad = !isUtf8(whole);
    // Wrong bytes become others when they are decoded and encoded again.
    const encoded = isBad ? Buffer.from(whole.toString()) : whole;
    const end = isBad ? whole.findIndex((value, index) => value !== encoded[index]) : whole.length;
    byte += end;
    line += whole.subarray(0, end).filter((value) => value === 10).length;
    if (isBad) break;
    rest = rest.subarray(end);
  }
  return `byte ${byte}, in line ${line}`;
}
