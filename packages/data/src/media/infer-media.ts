/** Decides how files of music, sound or video become samples, and which cannot be used. */
import type { MediumFormat, Settings } from '@lockstep/shared';
import type { DataRequest } from '../common/data-request.ts';
import { inferUnusable } from '../common/infer-unusable.ts';
import type { Listings } from '../common/listings.ts';
import { refuseData } from '../common/refuse-data.ts';
import type { SampleSet, SampleSets } from '../layouts/sample-set.ts';
import type { MediaSpec } from '../specs/media.ts';
import { type Medium, type Source, UnusableSource } from './medium.ts';
import { mediumOf } from './recipe-medium.ts';
import { openRecords, problemsIn } from './records.ts';

/**
 * Chooses a format from the training split, of which it reads a bounded part, and says it in a
 * sentence. Throws `usage` for settings.
 */
type ChooseFormat = (
  sources: readonly Source[],
  settings: Settings,
) => Promise<{ readonly format: MediumFormat; readonly summary: string }>;

/** Loads the `ChooseFormat` of each medium, by its kind. */
export const formatChoosers: Record<string, () => Promise<{ chooseFormat: ChooseFormat }>> = {
  music: () => import('./music/infer-format.ts'),
  sound: () => import('./sound/infer-format.ts'),
  video: () => import('./video/infer-format.ts'),
};

/** Decodes both splits into the cache, where the reader finds them. Throws `data-invalid`. */
export async function inferMedia(
  medium: Medium,
  { train, test }: SampleSets,
  request: DataRequest,
  { logLine }: Listings,
): Promise<MediaSpec> {
  const noun = medium.nouns.source;
  if (request.isPrivate === true)
    refuseData(
      `--epsilon protects single samples, but each ${noun} of ${request.path} is cut into many samples. Train without --epsilon.`,
    );
  const chosen = await inferFormat(medium, train, request);
  const decoding = { reader: await medium.loadReader(), format: chosen.format, noun, logLine };
  const splits = test === undefined ? [train] : [train, test];
  const problems = new Map<string, string>();
  for (const set of splits) {
    const records = await openRecords(set, decoding);
    records.file.close();
    for (const [path, problem] of problemsIn(records, set)) problems.set(path, problem);
  }
  const unusable = inferUnusable(problems, splits, noun, request);
  return { kind: 'media', ...chosen, unusable };
}

/** A recipe has the format in its field. For a recipe function that has yet to be called, chooses one. */
async function inferFormat(
  medium: Medium,
  { files, directory }: SampleSet,
  { recipe, medium: needed }: DataRequest,
): Promise<Pick<MediaSpec, 'format' | 'formatSummary'>> {
  const known = (recipe && mediumOf(recipe)?.format) ?? needed?.format;
  if (known !== undefined) return { format: known };
  const settings = Object.entries(medium.settings).map(
    ([name, byDefault]) => [name, needed?.settings?.[name] ?? byDefault] as const,
  );
  const { chooseFormat } = await formatChoosers[medium.kind]!();
  try {
    const { format, summary } = await chooseFormat(files, Object.fromEntries(settings));
    return { format, formatSummary: summary };
  } catch (error) {
    if (!(error instanceof UnusableSource)) throw error;
    return refuseData(`${directory} cannot be used: ${error.message}.`, error);
  }
}
