/** Writes what `sample` and `inspect` make to a path that the user names. */
import { readFile } from 'node:fs/promises';
import { resolve, sep } from 'node:path';
import { type Logger, openResultFiles, type ResultFiles } from '@lockstep/shared';

/** The bytes of a PNG around the pixels of its only chunk. */
const pngFrameBytes = 57;

/**
 * Releases up to 0.13.0 kept no record of their results. So a file that may be one is moved to a
 * backup folder, and any other is refused. `data`: the path of the training data.
 */
export function openNamedResults(flag: string, data: string | undefined, log: Logger): ResultFiles {
  const resemblesResult = async (path: string): Promise<boolean> => {
    if (data !== undefined && (resolve(path) + sep).startsWith(resolve(data) + sep)) return false;
    if (!/\.png$/i.test(path)) return /\.(npy|csv|txt|mid|wav|gif)$/.test(path);
    // Cameras and editors add other chunks. An animation begins with one that counts its frames.
    const png = await readFile(path);
    return (
      png.length >= pngFrameBytes &&
      (png.readUInt32BE(33) === png.length - pngFrameBytes ||
        png.toString('latin1', 37, 41) === 'acTL')
    );
  };
  return openResultFiles({ flag, log, resemblesResult });
}
