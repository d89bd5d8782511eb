/** Divides image-to-image data into its splits: by the names of folders, or as `--splits` said. */
import { isAnyImage } from '../common/file-kinds.ts';
import type { FileList, ListedFile } from '../common/file-list.ts';
import type { DialectOf } from '../layouts/annotation-rows.ts';
import { surveyOf } from '../layouts/file-inventory.ts';
import type { Both, PairSet } from '../layouts/pair-set.ts';
import { imageKind } from '../layouts/sample-kind.ts';
import { type Samples, samplesIn, trainingSplitOf } from '../layouts/splits.ts';
import type { PairLayout } from '../specs/pairs.ts';
import { mapBoth, matchSides, splitFiles } from './match-pairs.ts';

/** Finds the lists and tables that name samples. A pair goes by the name of its input. */
export async function surveyPairs(
  list: FileList,
  { files, isPaired }: PairSet,
  dialectOf: DialectOf,
): Promise<Samples> {
  const others = { ...list, files: list.files.filter(({ name }) => !isAnyImage(name)) };
  const samples = isPaired ? files[0] : [...new Set(files.flat())];
  return (await surveyOf(others, samples, imageKind, false, dialectOf, undefined)).all;
}

/** Returns the `images` of the training and of the test split. */
export async function splitImages(
  list: FileList,
  images: readonly ListedFile[],
  {
    sides,
    isPaired,
    splits,
    testPart,
  }: Pick<PairLayout, 'sides' | 'isPaired' | 'splits' | 'testPart'>,
): Promise<Both<readonly ListedFile[]>> {
  if (splits === undefined) return splitFiles(images, testPart);
  const { train, heldOut, dialects } = splits;
  const set = matchSides(images, sides, isPaired);
  const all = await surveyPairs(list, set, async ({ name }) => dialects[name]);
  const testing = heldOut[0] === undefined ? [] : samplesIn(all, heldOut[0]);
  return mapBoth([trainingSplitOf(all, train, heldOut).samples, testing], (samples) => {
    const chosen = new Set(samples);
    if (isPaired)
      for (const [row, input] of set.files[0].entries())
        if (chosen.has(input)) chosen.add(set.files[1][row]!);
    return images.filter((file) => chosen.has(file));
  });
}
