/** Says where a file is not text in its encoding, and which encoding to try. */
import { isUtf8 } from 'node:buffer';
import { extname } from 'node:path';
import {
  createDecoder,
  decodeText,
  EncodingError,
  markedEncodingOf,
  msg,
  option,
  shellWord,
  unixAdvice,
} from '@lockstep/shared';
import { refuseData } from './refuse-data.ts';
import { createUtf8Check } from './utf8-check.ts';

type Pieces = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

/** The bytes that are shown on either side of a wrong one. */
const shownBytes = 40;

/** Throws `data-invalid` for a file that could not be decoded. `read` reads it from its start. */
export async function refuseText(
  path: string,
  named: string | undefined,
  read: () => Pieces,
): Promise<never> {
  let start: Uint8Array = new Uint8Array(0);
  for await (const piece of read()) {
    start = piece.subarray(0, 1024);
    break;
  }
  const marked = markedEncodingOf(start);
  const encoding = marked ?? named;
  if (encoding === undefined) checkNotUtf16(path, start);
  if (named !== undefined) await checkNotUtf8(path, named, read());
  const lineOfNul = await lineWith('\0', read(), encoding);
  if (lineOfNul !== undefined) {
    const command = `tr -d '\\000' < ${shellWord(path)} > ${shellWord(`cleaned${extname(path)}`)}`;
    refuseData(
      `${path}: this is not a text file, despite its name: line ${lineOfNul} has a NUL byte. Save it as text, or remove such bytes${unixAdvice(`: ${command}`, '.')}`,
    );
  }
  if (encoding !== undefined)
    refuseData(
      `${path}: line ${await lineWith('\ufffd', read(), encoding)} is not valid ${encoding}, which ${marked === undefined ? '--encoding names. Name the encoding that the file was saved in, or save' : 'its byte-order mark names. Save'} it again as UTF-8.`,
    );
  const { byte, line, around } = await firstWrongByte(read());
  const shown = JSON.stringify(decodeText(around, 'windows-1252'));
  throw new EncodingError(
    msg`${path}: byte ${byte}, in line ${line}, is not UTF-8. In Windows-1252, which Excel writes in Western Europe and the Americas, the line reads ${shown}. If that is wrong, name another encoding, such as windows-1250, windows-1251, cp932 or gbk. If only some of the files are not UTF-8, save those as UTF-8. Otherwise add ${option({ encoding: 'windows-1252' })}.`,
    'windows-1252',
  );
}

async function checkNotUtf8(path: string, named: string, pieces: Pieces): Promise<void> {
  const isUtf8Text = createUtf8Check(named);
  for await (const bytes of pieces) isUtf8Text(bytes);
  if (isUtf8Text())
    throw new EncodingError(
      msg`${path} is valid UTF-8, which ${named} would garble. If the data has files in ${named}, save those as UTF-8. Then give ${option({ encoding: 'utf-8' })}.`,
      'utf-8',
    );
}

/** Refuses a file whose NULs are the upper halves of characters in UTF-16. */
export function checkNotUtf16(path: string, start: Uint8Array): void {
  const nulsAt = (parity: number): number =>
    start.filter((byte, at) => byte === 0 && at % 2 === parity).length;
  if (nulsAt(0) + nulsAt(1) < 2 || markedEncodingOf(start) !== undefined) return;
  const encoding = nulsAt(0) > nulsAt(1) ? 'utf-16be' : 'utf-16le';
  const text = createDecoder(encoding, false)(start);
  if (/[^\P{Cc}\s]|\ufffd/u.test(text)) return;
  const shown = JSON.stringify(
    text
      .trim()
      .split(/[\r\n]/)[0]!
      .slice(0, 2 * shownBytes),
  );
  throw new EncodingError(
    msg`${path} is not UTF-8: it is full of NUL bytes, as UTF-16 without a byte-order mark is. In that encoding, it begins ${shown}. If that is right, add ${option({ encoding })}.`,
    encoding,
  );
}

/** The number of the first line that has this character. */
async function lineWith(
  character: string,
  pieces: Pieces,
  encoding: string | undefined,
): Promise<number | undefined> {
  const decode = createDecoder(encoding, false);
  let line = 1;
  for await (const bytes of pieces) {
    const [before, after] = decode(bytes).split(character, 2);
    line += before!.split('\n').length - 1;
    if (after !== undefined) return line;
  }
  return decode().includes(character) ? line : undefined;
}

/** Finds the first byte of a file that is not UTF-8, with the part of its line around it. */
async function firstWrongByte(
  pieces: Pieces,
): Promise<{ byte: number; line: number; around: Uint8Array }> {
  let byte = 1;
  let line = 1;
  let rest = Buffer.alloc(0);
  /** The number of bytes at the start of `rest` that are right. */
  let end = 0;
  for await (const bytes of pieces) {
    rest = Buffer.concat([rest.subarray(end), bytes]);
    // The last character may continue in the next bytes.
    const last = rest.subarray(-4).findLastIndex((value) => (value & 0xc0) === 0xc0);
    const whole = last < 0 ? rest : rest.subarray(0, rest.length - Math.min(4, rest.length) + last);
    const isBad = !isUtf8(whole);
    // Wrong bytes become others when they are decoded and encoded again.
    const encoded = isBad ? Buffer.from(whole.toString()) : whole;
    end = isBad ? whole.findIndex((value, index) => value !== encoded[index]) : whole.length;
    if (end < 0) end = whole.length - 1;
    byte += end;
    line += whole.subarray(0, end).filter((value) => value === 10).length;
    if (isBad) break;
  }
  const isLineEnd = (value: number): boolean => value === 10 || value === 13;
  const before = rest.subarray(Math.max(0, end - shownBytes), end);
  const after = rest.subarray(end, end + shownBytes);
  const around = Buffer.concat([
    before.subarray(before.findLastIndex(isLineEnd) + 1),
    after.some(isLineEnd) ? after.subarray(0, after.findIndex(isLineEnd)) : after,
  ]);
  return { byte, line, around };
}
