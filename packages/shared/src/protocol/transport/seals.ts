/**
 * Authentication codes for messages that are not encrypted: GMAC, which is AES-GCM with nothing to
 * encrypt (NIST SP 800-38D).
 */
import { createCipheriv, createDecipheriv } from 'node:crypto';
import { byteLengthOf, framesOf } from './pieces.ts';
import type { Frames, Pieces } from './transport.ts';

const algorithm = 'aes-256-gcm';
export const sealKeyBytes = 32;
const sealBytes = 16;

/**
 * Creates and checks authentication codes (seals) of messages for one end of a connection. They
 * prove that the messages are from the other end, whole and in order. `key` is for one connection
 * alone: the messages of each side are numbered from 0, and no number may come twice under one key.
 */
export function createSeals(key: Uint8Array, side: 'server' | 'client') {
  let sent = 0;
  let received = 0;
  return {
    /** Returns the authentication code of the next message to the other end. */
    seal(frames: Frames): Uint8Array {
      const cipher = createCipheriv(algorithm, key, nonceOf(side, sent));
      sent += 1;
      cipher.setAAD(lengthsOf(frames.map(({ byteLength }) => byteLength)));
      for (const frame of frames) cipher.setAAD(frame);
      cipher.final();
      return cipher.getAuthTag();
    },
    /**
     * Whether an authentication code proves that the message is the next one from the other end.
     */
    proves(seal: Uint8Array | undefined, pieces: Pieces): boolean {
      if (seal?.byteLength !== sealBytes) return false;
      const nonce = nonceOf(side === 'server' ? 'client' : 'server', received);
      const decipher = createDecipheriv(algorithm, key, nonce, { authTagLength: sealBytes });
      decipher.setAuthTag(seal);
      decipher.setAAD(lengthsOf(framesOf(pieces).map(byteLengthOf)));
      for (const piece of pieces) decipher.setAAD(piece);
      try {
        decipher.final();
      } catch {
        return false;
      }
      received += 1;
      return true;
    },
  };
}

/** A message's nonce, 12 bytes: which end sent the message, and its number. */
function nonceOf(side: 'server' | 'client', number: number): Uint8Array {
  const nonce = Buffer.alloc(12);
  nonce.writeUInt8(side === 'server' ? 0 : 1);
  nonce.writeUIntBE(number, 6, 6);
  return nonce;
}

/**
 * The lengths of a message's frames as bytes. They are authenticated too: else bytes could move
 * from one frame to the next.
 */
function lengthsOf(bytes: readonly number[]): Uint8Array {
  return Buffer.from(Float64Array.from(bytes).buffer);
}
