import { createHash } from 'node:crypto';
import { readWhole } from '../common/data-file.ts';
import { type CheckedSplit, collecting, refuseUnusable } from '../common/unusable-files.ts';
import { createProgressLog } from '../common/wording.ts';

/** Text added to what is hashed for each image that is turned upright or laid over white. */
const adjusted = 'upright, on white\n';

/**
 * Computes the SHA-256 of images, and of the `variant` that says how they are read. Also has `decode`
 * decode all of them, so that damage deep within a file is found before the training. That returns
 * whether the hash marks the image as adjusted. `excluded`: the user's `--exclude`, for advice.
 */
export function hashImages(
  { files, prefix }: CheckedSplit,
  variant: string,
  decode: (index: number, content: Buffer) => boolean,
  excluded: string | undefined,
  logLine?: (sentence: string) => void,
): string {
  const hash = createHash('sha256').update(`${variant}\n`);
  const problems = new Map<string, string>();
  const logProgress = createProgressLog(logLine);
  files.forEach(({ name, path }, index) => {
    const content = readWhole(path);
    hash.update(`${name}\n`).update(content);
    if (collecting(problems, () => decode(index, content)) === true) hash.update(adjusted);
    logProgress(
      () =>
        `Read ${(index + 1).toLocaleString('en')} of ${files.length.toLocaleString('en')} images.`,
    );
  });
  refuseUnusable(problems, { files: [...new Set(files)], prefix }, 'image', excluded);
  return hash.digest('hex');
}
