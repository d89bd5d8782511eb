/** Reads a file of lines as it grows. */
import { readAt, systemErrorCode, withFile } from '@lockstep/shared';

/** Bytes to read at a time: few, so that a long file does not hold up the event loop. */
const chunkBytes = 128 * 1024;
/** Longest line that is read. A longer one is no line of a run, and is ignored. */
const maximumLineBytes = 1024 * 1024;
/** How many of the last bytes read are compared with the file at the next read: several lines. */
const comparedBytes = 4096;

/** `start`: where the first line to read begins. */
export function createTail(path: string, start = 0) {
  let end = start;
  let rest = Buffer.alloc(0);
  let last: Buffer = Buffer.alloc(0);
  let inode: number | undefined;
  function take(bytes: Buffer, line: (text: string) => void): void {
    end += bytes.length;
    last = Buffer.from(Buffer.concat([last, bytes]).subarray(-comparedBytes));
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
    /**
     * Calls `line` for each whole line that is new. Resolves with false if the file was cut or
     * replaced: the next call reads it anew.
     */
    async read(line: (text: string) => void): Promise<boolean> {
      try {
        return await withFile(path, 'r', async (file) => {
          const { size, ino } = await file.stat();
          if (last.length === 0) last = await readAt(file, Math.max(0, end - comparedBytes), end);
          // Size and inode are not enough: a file that was cut may have grown again, and a new file
          // may get the inode of a deleted one.
          const endsAsBefore =
            end <= size && last.equals(await readAt(file, end - last.length, end));
          if (!endsAsBefore || (inode !== undefined && ino !== inode)) {
            [end, rest, last, inode] = [0, Buffer.alloc(0), Buffer.alloc(0), undefined];
            return false;
          }
          inode = ino;
          while (end < size) {
            const bytes = await readAt(file, end, Math.min(size, end + chunkBytes));
            if (bytes.length === 0) break;
            take(bytes, line);
          }
          return true;
        });
      } catch (error) {
        if (systemErrorCode(error) === 'ENOENT') return true;
        throw error;
      }
    },
  };
}
