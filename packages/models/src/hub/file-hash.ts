import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';

/**
 * Whether a file has the hash by which the hub knows it: a SHA-256 or a SHA-1, of the bytes alone
 * (large files), or as git computes it.
 */
export async function hasHash(path: string, hash: string): Promise<boolean> {
  const { size } = await stat(path);
  for (const header of ['', `blob ${size}\0`]) {
    const digest = createHash(hash.length === 64 ? 'sha256' : 'sha1').update(header);
    for await (const piece of createReadStream(path, { highWaterMark: 2 ** 20 }))
      digest.update(piece as Buffer);
    if (digest.digest('hex') === hash) return true;
  }
  return false;
}
