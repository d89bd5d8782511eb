/** Numbers and files in sentences about the data. */
import { formatBytes, nameFirst } from '@lockstep/shared';
import { bytesOf, grouped, type ListedFile } from './file-list.ts';

export const counted = (count: number, one: string, many = `${one}s`): string =>
  `${count.toLocaleString('en')} ${count === 1 ? one : many}`;

export const sized = (bytes: number): string => formatBytes(bytes, 3);

/**
 * The name of a listed file for people. The table of a Parquet file's rows is no file of the
 * user's.
 */
export const shownName = (name: string): string =>
  name.replace(/(?<=\.parquet)\/metadata\.jsonl$/i, '');

/**
 * Names files, the largest first. Many of one kind in one folder are named together:
 * `test/*.jpg (12,500 files, 272 MB)`.
 */
export function fileGroups(files: readonly ListedFile[]): string[] {
  const patternOf = ({ name }: ListedFile): string =>
    `${/^[^/]*\//.exec(name)?.[0] ?? ''}*${/\.[^./]+$/.exec(name)?.[0] ?? ''}`;
  const groups = [...grouped(files, patternOf)].flatMap(([pattern, all]) =>
    all.length > 3
      ? [
          {
            text: `${pattern} (${counted(all.length, 'file')}, ${sized(bytesOf(all))})`,
            size: bytesOf(all),
          },
        ]
      : all.map(({ name, size }) => ({ text: `${shownName(name)} (${sized(size)})`, size })),
  );
  return groups.toSorted((one, other) => other.size - one.size).map(({ text }) => text);
}

export const someFiles = (files: readonly ListedFile[]): string => nameFirst(fileGroups(files), 4);

/** Drops the items whose condition does not hold: `present([isLong && sentence])`. */
export const present = <Item>(items: readonly (Item | false | undefined)[]): Item[] =>
  items.filter((item): item is Item => item !== false && item !== undefined);

/** Time between sentences on the progress. A thousand photos take minutes. */
const progressMs = 10_000;

/** Returns a function for each step of long work, which now and then logs its sentence. */
export function createProgressLog(
  logLine: ((sentence: string) => void) | undefined,
): (sentence: () => string) => void {
  let toldAt = performance.now();
  return (sentence) => {
    if (performance.now() - toldAt < progressMs) return;
    toldAt = performance.now();
    logLine?.(sentence());
  };
}
