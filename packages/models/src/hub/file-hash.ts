import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';

/**
 * Whether a file has the hash by which the hub knows it: a SHA-256, or a SHA-1 as git computes it
 * (some mirrors: of the bytes alone).
 */
export async function hasHash(path: string, hash: string): Promise<boolean> {
  const { size } = await stat(path);
  const candidates =
    hash.length === 64
      ? [createHash('sha256')]
      : [createHash('sha1').update(`blob ${size}\0`), createHash('sha1')];
  for await (const piece of createReadStream(path, { highWaterMark: 2 ** 20 }))
    for (const each of candidates) each.update(piece as Buffer);
  return candidates.some((each) => each.digest('hex') === hash);
}
