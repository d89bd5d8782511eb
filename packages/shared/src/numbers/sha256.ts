import { createHash } from 'node:crypto';
import { setImmediate } from 'node:timers/promises';

/** Bytes that are hashed between two pauses: some ten milliseconds of work. */
const pieceBytes = 4 * 1024 * 1024;

/** The SHA-256 of bytes, or of a text as UTF-8, in lower-case hex. */
export function sha256(content: Uint8Array | string): string {
  return createHash('sha256').update(content).digest('hex');
}

/**
 * `sha256` with pauses in which the process handles other events. The bytes must not change
 * meanwhile.
 */
export async function sha256InPieces(content: Uint8Array): Promise<string> {
  const hash = createHash('sha256');
  for (let start = 0; start < content.byteLength; start += pieceBytes) {
    if (start > 0) await setImmediate();
    hash.update(content.subarray(start, start + pieceBytes));
  }
  return hash.digest('hex');
}
