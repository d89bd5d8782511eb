/** Decides which images of image-to-image data are held out, and whether they have targets. */
import type { FileList, ListedFile } from '../common/file-list.ts';
import { toPixels } from '../images/pixels.ts';
import { readImageFile } from '../images/read-image.ts';
import { createFoldersOf } from '../layouts/folder-names.ts';
import { inferDialect } from '../layouts/infer-dialect.ts';
import { splitsNamed } from '../layouts/infer-splits.ts';
import type { PairSet } from '../layouts/pair-set.ts';
import type { Dialect } from '../specs/layouts.ts';
import type { PairLayout } from '../specs/pairs.ts';
import { isFilled, matchSides, splitFiles } from './match-pairs.ts';
import { surveyPairs } from './split-pairs.ts';

/** `option`: `--splits`. Throws `data-invalid` if it names nothing. */
export async function inferPairSplits(
  list: FileList,
  images: readonly ListedFile[],
  { sides, isPaired }: Pick<PairLayout, 'sides' | 'isPaired'>,
  option: string | undefined,
  encoding: string | undefined,
): Promise<Pick<PairLayout, 'splits' | 'testPart'>> {
  const hasSamples = (part?: 'validation'): boolean =>
    isFilled(matchSides(splitFiles(images, part)[1], sides, isPaired));
  if (option === undefined && hasSamples()) return {};
  // The test inputs of a contest have no targets.
  if (option === undefined && hasSamples('validation')) return { testPart: 'validation' };
  const set = matchSides(images, sides, isPaired);
  const named = option ?? nameEvaluationFolder(set.files[0]);
  if (named === undefined) return {};
  const dialects: Record<string, Dialect> = {};
  const all = await surveyPairs(
    list,
    set,
    async (file, ...rest) => (dialects[file.name] = await inferDialect(file, ...rest, encoding)),
  );
  const { train, heldOut } = splitsNamed(all, named);
  return { splits: { train, heldOut, dialects } };
}

/** Returns the `--splits` that holds out a folder such as `eval15`, if there is one beside others. */
function nameEvaluationFolder(inputs: readonly ListedFile[]): string | undefined {
  const paths = [...new Set(inputs.map(createFoldersOf()))];
  const name = paths.flat().find((folder) => /^eval(uation)?[ _-]?\d*$/i.test(folder));
  return name === undefined || paths.every((path) => path.includes(name))
    ? undefined
    : `test=${name}`;
}

const comparedPairs = 12;
const thumbnail = { width: 32, height: 32, isCropped: false };

/**
 * Whether files with equal names show the same scenes: two unrelated folders may both count from
 * 1. The edges of an image must be more like its partner's than like those of most others.
 */
export async function showSameScenes({ files }: PairSet): Promise<boolean> {
  const count = Math.min(comparedPairs, files[0].length);
  const edges: number[][][] = [[], []];
  for (const [side, own] of files.entries())
    for (let index = 0; index < count; index += 1)
      edges[side]!.push(await readEdges(own[Math.floor((index * own.length) / count)]!));
  const similarities = edges[0]!.map((input) =>
    edges[1]!.map((target) => input.reduce((sum, value, at) => sum + value * target[at]!, 0)),
  );
  const mistakes = similarities.flatMap((row, own) => row.filter((each) => each > row[own]!));
  return mistakes.length <= 0.2 * count * (count - 1);
}

/** The strength of a thumbnail's edges, with the mean 0 and the length 1. */
async function readEdges({ path }: ListedFile): Promise<number[]> {
  const { pixels, width } = toPixels(await readImageFile(path), 1, { size: thumbnail });
  const edges = [...pixels.subarray(0, -width)].flatMap((level, at) =>
    (at + 1) % width === 0
      ? []
      : Math.abs(level - pixels[at + 1]!) + Math.abs(level - pixels[at + width]!),
  );
  const mean = edges.reduce((sum, value) => sum + value) / edges.length;
  const length = Math.sqrt(edges.reduce((sum, value) => sum + (value - mean) * (value - mean), 0));
  return edges.map((value) => (value - mean) / (length || 1));
}
