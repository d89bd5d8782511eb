/**
 * One `--encoding` applies to all files, although some of a folder may be UTF-8. Most code pages take
 * any bytes, and would garble those files without an error. So they are refused.
 */
import { createDecoder, decodeText, isUtf8Name, markedEncodingOf } from '@lockstep/shared';

/** Takes the next piece of a file. Without bytes, it returns the verdict on all of them. */
type Utf8Check = (bytes?: Uint8Array) => boolean;

/** Creates the check of whether a file is text in UTF-8 that the `named` encoding would garble. */
export function createUtf8Check(named: string | undefined): Utf8Check {
  if (isUtf8Name(named)) return () => false;
  const decode = createDecoder(undefined, true);
  let mayBeUtf8: boolean | undefined;
  /** All encodings but UTF-16 and UTF-32 have the letters of ASCII as they are. */
  let differs = decodeText(Buffer.from('text'), named) !== 'text';
  return (bytes) => {
    mayBeUtf8 ??= bytes !== undefined && markedEncodingOf(bytes) === undefined;
    const text = mayBeUtf8 ? checkedText(() => decode(bytes)) : undefined;
    mayBeUtf8 = text !== undefined;
    differs ||= /\P{ASCII}/u.test(text ?? '');
    return mayBeUtf8 && differs;
  };
}

/** What a strict decoder gives. Undefined for wrong bytes, and for NULs, which no text has. */
export function checkedText(decode: () => string): string | undefined {
  try {
    const text = decode();
    return text.includes('\0') ? undefined : text;
  } catch (error) {
    if (error instanceof TypeError) return undefined;
    throw error;
  }
}
