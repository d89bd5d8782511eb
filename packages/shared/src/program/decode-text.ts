/**
 * The one place where bytes become text. A byte-order mark says the encoding, or else the user
 * does, or else it is UTF-8. Nothing is guessed.
 */
import { isAscii } from 'node:buffer';
import { createRequire } from 'node:module';
import type iconv from 'iconv-lite';
import { type ErrorCode, LockstepError } from './errors.ts';
import type { UserMessage } from './user-message.ts';

let library: typeof iconv | undefined;

/** Loading takes 30 ms, which most commands can do without. */
function loadLibrary(): typeof iconv {
  if (library !== undefined) return library;
  // Node 22.12, and no other release that Lockstep runs on, warns of `require` for an ES module.
  const emitWarning: unknown = Reflect.get(process, 'emitWarning');
  process.emitWarning = (): void => {};
  try {
    library = (createRequire(import.meta.url)('iconv-lite') as { default: typeof iconv }).default;
    return library;
  } finally {
    Reflect.set(process, 'emitWarning', emitWarning);
  }
}

/** The mark of UTF-32 begins with that of UTF-16. */
const byteOrderMarks = [
  ['utf-8', [0xef, 0xbb, 0xbf]],
  ['utf-32le', [0xff, 0xfe, 0, 0]],
  ['utf-32be', [0, 0, 0xfe, 0xff]],
  ['utf-16le', [0xff, 0xfe]],
  ['utf-16be', [0xfe, 0xff]],
] as const;

/** The encoding that the byte-order mark at the start of a file names. Undefined without one. */
export const markedEncodingOf = (start: Uint8Array): string | undefined =>
  byteOrderMarks.find(([, mark]) => mark.every((byte, at) => start[at] === byte))?.[0];

/** Python adds -sig to a name of UTF-8 for a file that may have a byte-order mark, as all may here. */
const withoutSig = (name: string): string => name.replace(/(?<=8)[-_ ]?sig$/i, '');

/** Whether two names of encodings mean the same one. */
export const isSameEncoding = (one: string, other: string): boolean =>
  loadLibrary().getCodec(withoutSig(one)) === loadLibrary().getCodec(withoutSig(other));

/** Whether the name of an encoding means UTF-8, as the lack of one does. */
export const isUtf8Name = (name: string | undefined): boolean =>
  name === undefined || isSameEncoding(name, 'utf-8');

/** Whether this names an encoding of text. The library also has some of binary data. */
export const isEncoding = (name: string): boolean =>
  loadLibrary().encodingExists(withoutSig(name)) &&
  !['base64', 'hex', 'binary'].some((other) => isSameEncoding(name, other));

/** The names of each encoding of text, in lower case and without punctuation. */
export function listEncodings(): string[][] {
  const groups = new Map<unknown, string[]>();
  // The library fills `encodings` when it is first asked.
  loadLibrary().getEncodings();
  for (const name of Object.keys(loadLibrary().encodings!).filter(isEncoding)) {
    const codec = loadLibrary().getCodec(name);
    groups.set(codec, [...(groups.get(codec) ?? []), name]);
  }
  return [...groups.values()];
}

/** Decodes the next piece of a file. Without bytes, it ends the file. */
export type Decoder = (bytes?: Uint8Array) => string;

/**
 * Creates the decoder of one file. For bytes that the encoding does not have, a strict one throws a
 * `TypeError`, and another gives U+FFFD.
 */
export function createDecoder(encoding: string | undefined, isStrict: boolean): Decoder {
  let decoder: ReturnType<typeof iconv.getDecoder> | undefined;
  let isAtStart = true;
  return (bytes) => {
    if (bytes === undefined) return decoder?.end() ?? '';
    const stripBOM = isAtStart;
    isAtStart = false;
    // The UTF-8 of a file that is ASCII so far is copied, which is five times as fast.
    if (decoder === undefined && encoding === undefined && isAscii(bytes))
      return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1');
    decoder ??= loadLibrary().getDecoder(
      (stripBOM ? markedEncodingOf(bytes) : undefined) ?? withoutSig(encoding ?? 'utf-8'),
      { fatal: isStrict, stripBOM },
    );
    return decoder.write(bytes);
  };
}

/**
 * Decodes a whole file, with U+FFFD for wrong bytes. That suits code, which Node reads so, and what
 * is only shown or is checked anyway.
 */
export function decodeText(bytes: Uint8Array, encoding?: string): string {
  const decode = createDecoder(encoding, false);
  return decode(bytes) + decode();
}

/** Decodes a file of settings, such as a tokenizer. Throws `code` if it has wrong bytes or NULs. */
export function decodeSettings(bytes: Uint8Array, path: string, code: ErrorCode): string {
  const decode = createDecoder(undefined, true);
  try {
    const text = decode(bytes) + decode();
    if (!text.includes('\0')) return text;
  } catch (error) {
    if (!(error instanceof TypeError)) throw error;
  }
  throw new LockstepError(
    code,
    `${path} is not text in UTF-8. Save it as UTF-8, or fetch it again.`,
  );
}

/**
 * The refusal of data that seems to be in `encoding`, which was not named. Its message ends with the
 * advice to name it, and a program prints its whole command with that.
 */
export class EncodingError extends LockstepError {
  readonly encoding: string;

  constructor(sentence: UserMessage, encoding: string) {
    super('data-invalid', sentence);
    this.encoding = encoding;
  }
}
