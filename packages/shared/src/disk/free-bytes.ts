import { execFile } from 'node:child_process';
import { statfs } from 'node:fs/promises';
import { promisify } from 'node:util';
import { system } from '../program/system.ts';

const usualBlockBytes = 4096;
const statTimeoutMs = 10_000;

/** The bytes that this user can still write to the disk of `path`; Infinity if it does not say. */
export async function freeBytesAt(path: string): Promise<number> {
  const disk = await statfs(path).catch(() => undefined);
  if (disk === undefined || disk.blocks === 0) return Infinity;
  const mayDiffer = system.isLinux && disk.bsize > usualBlockBytes;
  return disk.bavail * ((mayDiffer ? await fragmentBytesAt(path) : undefined) ?? disk.bsize);
}

const fragmentSizes = new Map<string, number>();

/**
 * Linux counts blocks in units of `f_frsize`, which Node does not report. `bsize` is the best size
 * for a transfer, and 256 times as large on Docker Desktop's shared folders.
 */
async function fragmentBytesAt(path: string): Promise<number | undefined> {
  if (!fragmentSizes.has(path)) {
    const answer = await promisify(execFile)('stat', ['-f', '-c', '%S', '--', path], {
      timeout: statTimeoutMs,
    }).catch(() => undefined);
    const bytes = Number(answer?.stdout);
    if (bytes > 0) fragmentSizes.set(path, bytes);
  }
  return fragmentSizes.get(path);
}
