/** Reads a file of lines as it grows. */
import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { systemErrorCode } from '@lockstep/shared';

/** Bytes to read at a time: few, so that a long file does not hold up the event loop. */
const chunkBytes = 128 * 1024;
/** Longest line that is read. A longer one is no line of a run, and is ignored. */
const maximumLineBytes = 1024 * 1024;

export function createTail(path: string) {
  let end = 0;
  let rest = Buffer.alloc(0);
  let inode: number | undefined;
  function take(bytes: Buffer, line: (text: string) => void): void {
    end += bytes.length;
    rest = Buffer.concat([rest, bytes]);
    const lineEnd = rest.lastIndexOf(0x0a);
    if (lineEnd < 0) {
      if (rest.length > maximumLineBytes) rest = Buffer.alloc(0);
      return;
    }
    for (const text of rest.toString('utf8', 0, lineEnd).split('\n')) line(text);
    rest = Buffer.from(rest.subarray(lineEnd + 1));
  }
  return {
    /** Calls `line` for each whole line that is new. Resolves with false if the file was cut or replaced: the next call reads it anew. */
    async read(line: (text: string) => void): Promise<boolean> {
      try {
        const { size, ino } = await stat(path);
        if (size < end || (inode !== undefined && ino !== inode)) {
          [end, rest, inode] = [0, Buffer.alloc(0), undefined];
          return false;
        }
        inode = ino;
        if (size === end) return true;
        const added = createReadStream(path, { start: end, end: size - 1, highWaterMark: chunkBytes });
        for await (const bytes of added) take(bytes as Buffer, line);
        return true;
      } catch (error) {
        if (systemErrorCode(error) === 'ENOENT') return true;
        throw error;
      }
    },
  };
}
