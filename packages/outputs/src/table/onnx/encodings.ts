/**
 * The encodings as Lockstep decodes them, for read_table.py. Python's own tables give other characters
 * for some bytes, and it knows other names.
 */
import { decodeText, isSameEncoding, listEncodings } from '@lockstep/shared';

interface ExportedEncoding {
  readonly names: readonly string[];
  /** Python's name, for an encoding that needs no table. One that has neither cannot be read. */
  readonly python?: string;
  /** The character of each byte by itself, or U+FFFD. */
  readonly bytes?: string;
  /** By their first bytes in hex: the characters for each last byte from `lowestLast` on, with commas. */
  readonly rows?: Readonly<Record<string, string>>;
}

/** Python's names of the encodings that are rules. ISO-2022-JP switches between the parts of EUC-JP. */
const rules = 'utf-8 utf-7 utf-16 utf-16-le utf-16-be utf-32 utf-32-le utf-32-be iso-2022-jp'.split(
  ' ',
);
const lackingInPython = ['cesu-8', 'utf-7-imap'];
const lowestLast = 0x30;
const lineFeed = 0x0a;

const bytesFrom = (first: number): number[] =>
  Array.from({ length: 256 - first }, (_, at) => first + at);

/** Decodes `start` with each last byte from `lowestLast` on. No line feed is part of another character. */
function decodeEach(name: string, start: readonly number[]): string {
  const length = start.length + 2;
  const bytes = Buffer.alloc((256 - lowestLast) * length, Uint8Array.of(...start, 0, lineFeed));
  for (let last = lowestLast; last < 256; last += 1)
    bytes[(last - lowestLast) * length + start.length] = last;
  return decodeText(bytes, name).slice(0, -1);
}

function describe(names: readonly string[]): ExportedEncoding {
  const name = names[0]!;
  const python = rules.find((rule) => isSameEncoding(name, rule));
  if (python !== undefined) return { names, python };
  if (lackingInPython.some((other) => isSameEncoding(name, other))) return { names };
  const lowest = decodeText(Uint8Array.from(bytesFrom(0).slice(0, lowestLast)), name);
  const bytes = lowest + decodeEach(name, []).replaceAll('\n', '');
  const starts = [
    ...bytesFrom(0x80)
      .filter((byte) => bytes[byte] === '\ufffd')
      .map((byte) => [byte]),
    // EUC-JP has characters of three bytes. Of those of four in GB18030, Python has one otherwise.
    ...(isSameEncoding(name, 'euc-jp') ? bytesFrom(0xa1).map((byte) => [0x8f, byte]) : []),
    [0x81, 0x35, 0xf4],
  ];
  // With a single byte for each character, a text is as long as its bytes.
  const isSingle = decodeText(Uint8Array.of(0xb0, 0xa1, 0x88, 0xa1), name).length === 4;
  const rows = (isSingle ? [] : starts).flatMap((start) => {
    // A wrong pair gives U+FFFD, perhaps with its last byte.
    const row = decodeEach(name, start)
      .replaceAll(/^.*\ufffd.*$/gm, '')
      .replaceAll('\n', ',');
    return /[^,]/.test(row) ? [[Buffer.from(start).toString('hex'), row] as const] : [];
  });
  return { names, bytes, rows: Object.fromEntries(rows) };
}

let exported: string | undefined;

/** The content of encodings.json. */
export const exportEncodings = (): string =>
  (exported ??= `${JSON.stringify(listEncodings().map(describe))}\n`);
