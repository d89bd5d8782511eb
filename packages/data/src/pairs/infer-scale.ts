/** Finds how many times as large targets are as their inputs, and the pairs that do not fit. Pure. */
import { grouped, type ListedFile, matching } from '../common/file-list.ts';
import type { Extent } from '../images/formats/format.ts';
import type { Both } from '../layouts/pair-set.ts';

/** Up to this share of the pairs may be left out for their sizes. */
const mostMisfits = 0.1;

/** The whole factor from an input to its target. The input's sides may have been rounded. */
function scaleOf([input, target]: Both<Extent>): number | undefined {
  const scale = Math.round(target.width / input.width);
  const fits = (side: keyof Extent): boolean =>
    Math.abs(target[side] - scale * input[side]) < scale;
  return fits('width') && fits('height') ? scale : undefined;
}

/** Whether two images have the same proportions, apart from rounding. */
export const areProportional = ([one, other]: Both<Extent>): boolean =>
  Math.abs((one.width * other.height) / (one.height * other.width) - 1) < 0.05;

/** Whether one image is upright and the other lies on its side, as after a lost EXIF tag. */
export const isTurned = ([one, other]: Both<Extent>): boolean =>
  !areProportional([one, other]) &&
  areProportional([one, { width: other.height, height: other.width }]);

interface SizeFit {
  /** The most frequent factor; undefined if most pairs have none. */
  readonly scale: number | undefined;
  /** The indices of the pairs that cannot be used. */
  readonly misfits: readonly number[];
  /** Whether so few do not fit that they can be left out. */
  readonly isUsable: boolean;
}

/** `areScaled`: whether all images get one size, so that only a turned pair does not fit. */
export function fitSizes(pairs: readonly Both<Extent>[], areScaled: boolean): SizeFit {
  const [scale] =
    [...grouped(pairs, scaleOf)].toSorted(([, one], [, other]) => other.length - one.length)[0] ??
    [];
  const fits = (pair: Both<Extent>): boolean =>
    areScaled ? !isTurned(pair) : scale !== undefined && scaleOf(pair) === scale;
  const misfits = pairs.flatMap((pair, row) => (fits(pair) ? [] : row));
  return { scale, misfits, isUsable: misfits.length <= mostMisfits * pairs.length };
}

interface ScaleChoice {
  readonly scale: number;
  /** The value of `--include` that reads the pairs of this scale, and no others. */
  readonly pattern: string;
  readonly count: number;
}

/** The folders of a file, and the numbered words in its name, such as `x4` or `SRF_4`, as patterns. */
function patternsOf({ name }: ListedFile): string[] {
  const parts = name.split('/');
  const numbered = [...parts.pop()!.matchAll(/[a-z]+[ _-]?\d+/gi)].map(([word]) => `*${word}*`);
  return [...parts, ...numbered];
}

/** For pairs of several scales, as benchmarks have them: those scales that their paths tell apart. */
export function findScaleChoices(
  files: Both<readonly ListedFile[]>,
  pairs: readonly Both<Extent>[],
): ScaleChoice[] {
  const choices = [...grouped([...pairs.keys()], (row) => scaleOf(pairs[row]!))].flatMap(
    ([scale, rows]) => {
      if (scale === undefined) return [];
      const own = new Set(rows);
      const pattern = patternsOf(files[0][rows[0]!]!).find((each) => {
        const isIncluded = matching(each);
        return files.every((side) =>
          side.every(({ name }, row) => isIncluded(name) === own.has(row)),
        );
      });
      return pattern === undefined ? [] : { scale, pattern, count: rows.length };
    },
  );
  return choices.toSorted((one, other) => one.scale - other.scale);
}
