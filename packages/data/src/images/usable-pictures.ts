/**
 * Finds the images that cannot be used, before samples are counted. Decoding all would take as long
 * as an epoch, so only those are decoded whose first and last bytes do not look intact.
 */
import type { DataChoices } from '../common/data-request.ts';
import type { Decision } from '../common/understanding.ts';
import { collecting, decideOnUnusable, storedUnusable } from '../common/unusable-files.ts';
import { type SampleSets, withoutFiles } from '../layouts/sample-set.ts';
import { type HeaderSummary, readHeaders, readWhole, summaryOf } from './headers.ts';
import { createDecoder } from './pictures.ts';

export interface UsablePictures extends SampleSets {
  readonly trainingHeaders: HeaderSummary;
  readonly decisions: readonly Decision[];
}

/** Leaves out unusable images, or those that a stored run has left out. Throws `data-invalid`. */
export async function usablePictures(
  sets: SampleSets,
  choices: DataChoices,
): Promise<UsablePictures> {
  const { understood, skipUnusable } = choices;
  const stored = storedUnusable(understood);
  const { train, test } = withoutFiles(sets, (_, name) => stored.has(name));
  // A stored run has been through this, and may never read its test split.
  const splits = understood === undefined && test !== undefined ? [train, test] : [train];
  const problems = new Map<string, string>();
  const headers = splits.map((split) => readHeaders(split, problems));
  const doubtful = headers
    .flat()
    .filter(({ looksIntact }) => understood === undefined && (skipUnusable || !looksIntact));
  const decode = await createDecoder(doubtful.map(({ format }) => format));
  for (const { path } of doubtful) collecting(problems, () => decode(path, readWhole(path)));
  const usable = headers[0]!.filter(({ path }) => !problems.has(path));
  return {
    decisions: decideOnUnusable(problems, splits, 'image', choices),
    ...withoutFiles({ train, test }, ({ path }) => problems.has(path)),
    trainingHeaders: summaryOf(usable, understood),
  };
}
