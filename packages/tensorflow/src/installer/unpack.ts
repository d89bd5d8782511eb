/** Takes libraries out of a wheel, which is a zip file. */
import { createReadStream, createWriteStream } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { PassThrough, Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { createInflateRaw } from 'node:zlib';
import yauzl from 'yauzl';

/**
 * yauzl's own streams have pieces of 16 KiB, each a trip to another thread: a library has a
 * gigabyte.
 */
const pieceBytes = 2 ** 20;

/** Of NVIDIA's wheels, all that is loaded or run: neither headers nor static libraries. */
const isOfCuda = (name: string): boolean =>
  name.startsWith('nvidia/') && !/\/include\/|\.a$|\/$/.test(name);

/** Unpacks `libraries`, and what CUDA needs, to their paths below `directory`. */
export async function unpackWheel(
  path: string,
  libraries: readonly string[],
  directory: string,
  signal: AbortSignal,
): Promise<void> {
  const zip = await yauzl.openPromise(path, { autoClose: false });
  try {
    for await (const entry of zip.eachEntry()) {
      if (!libraries.includes(entry.fileName) && !isOfCuda(entry.fileName)) continue;
      const target = join(directory, entry.fileName);
      await mkdir(dirname(target), { recursive: true });
      const isProgram = ((entry.externalFileAttributes >>> 16) & 0o100) !== 0;
      const { fileDataStart: start } = await zip.readLocalFileHeaderPromise(entry, {
        minimal: true,
      });
      const end = start + entry.compressedSize - 1;
      await pipeline(
        end < start
          ? Readable.from([])
          : createReadStream(path, { start, end, highWaterMark: pieceBytes }),
        entry.isCompressed() ? createInflateRaw({ chunkSize: pieceBytes }) : new PassThrough(),
        createWriteStream(target, { mode: isProgram ? 0o755 : 0o644, highWaterMark: pieceBytes }),
        { signal },
      );
    }
  } finally {
    // Windows removes no file that is open.
    await new Promise((resolve) => zip.on('close', resolve).close());
  }
}
