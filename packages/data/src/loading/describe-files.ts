/** Says which files below `--data` are read, and warns if more is left out. */
import { isAbout } from '../common/file-kinds.ts';
import { baseOf, bytesOf, filesOf, type ListedFile } from '../common/file-list.ts';
import type { Decision } from '../common/understanding.ts';
import { fileGroups, someFiles } from '../common/wording.ts';
import { belongingTo } from '../layouts/belongings.ts';
import type { FileInventory } from '../layouts/file-inventory.ts';

/** `survey`: of data with a file for each sample. Its companions have a decision of their own. */
export function describeFiles(
  all: readonly ListedFile[],
  read: readonly ListedFile[],
  survey?: FileInventory,
  isMedium = false,
): Decision {
  const known = new Set([...read, ...filesOf([...(survey?.companions.values() ?? [])].flat())]);
  const leftOut = all.filter((file) => !known.has(file));
  const data = leftOut.filter(({ name }) => !isAbout(baseOf(name)));
  // What belongs to a medium's samples is not lost: transcripts, thumbnails, performances.
  const belongings = belongingTo(isMedium ? survey!.all.samples : [], data);
  const isWarning = bytesOf(data.filter((file) => !belongings.has(file))) > bytesOf(read);
  const rest =
    leftOut.length === 0
      ? ''
      : ` ${isWarning ? 'More than that is left out' : 'Left out'}: ${someFiles(leftOut)}.`;
  return {
    topic: 'files',
    option: '--include, --exclude',
    isWarning,
    isObvious: survey === undefined && leftOut.length === 0,
    summary: `Files: ${someFiles(read)}.${rest}`,
    details: [
      ...fileGroups(read).map((group) => `read: ${group}`),
      ...fileGroups(leftOut).map((group) => `left out: ${group}`),
    ],
  };
}
