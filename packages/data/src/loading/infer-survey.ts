/** Surveys data with a file for each sample, and guesses the dialects of the tables that name them. */
import { EncodingError } from '@lockstep/shared';
import { sha256OfFiles } from '../common/file-identity.ts';
import type { ListedFile } from '../common/file-list.ts';
import type { Listings } from '../common/listings.ts';
import type { DialectOf } from '../layouts/annotation-rows.ts';
import type { FileInventory } from '../layouts/file-inventory.ts';
import { inferDialect } from '../layouts/infer-dialect.ts';
import type { Dialect, Dialects } from '../specs/layouts.ts';
import { listData, surveyBySpec, surveyData, type Surveyed } from './list-data.ts';
import type { SampleFiles } from './spec.ts';

/** Returns the survey, with the dialects by which `surveyBySpec` repeats it. */
export function inferSurvey(
  path: string,
  files: Surveyed,
  listings: Listings,
): Promise<FileInventory & Pick<SampleFiles, 'dialects'>> {
  const { selection, candidates, encoding } = files;
  return listings.once(['inferred survey', path, selection, candidates, encoding], async () => {
    const guessed = new Map<ListedFile, Dialect>();
    const guess: DialectOf = async (file, isSample, endings) => {
      guessed.set(file, await inferDialect(file, isSample, endings, encoding));
      return guessed.get(file);
    };
    const survey = await surveyData(path, files, guess, listings);
    const { found, damaged } = survey.annotations;
    const tables = new Set([...found.map(({ name }) => name), ...damaged.keys()]);
    const dialects: Dialects = {};
    for (const [file, dialect] of guessed)
      if (tables.has(file.name))
        dialects[file.name] = { ...dialect, sha256: await sha256OfFiles([file.path]) };
    return { ...(await surveyBySpec(path, { ...files, dialects }, listings, survey)), dialects };
  });
}

/**
 * Refuses a table that names samples and lacks only `--encoding`: the run would go on without its
 * labels. Other texts beside the samples may be in any encoding.
 */
export async function checkEncodings(
  path: string,
  files: Surveyed,
  listings: Listings,
): Promise<void> {
  for (const [name, error] of (await inferSurvey(path, files, listings)).annotations.damaged) {
    if (!(error instanceof EncodingError)) continue;
    const other = await inferSurvey(path, { ...files, encoding: error.encoding }, listings);
    const table = other.annotations.found.find((each) => each.name === name);
    // Texts beside each sample matter only to a recipe that reads captions, which refuses them.
    if (table !== undefined && !(table.isSidecars && table.columns.includes('text'))) throw error;
  }
}

/**
 * Guesses the dialects of a spec again if one of its tables has been replaced. That may have been
 * saved in another way, and give the same samples.
 */
export async function withReplacedAnnotations(
  files: SampleFiles,
  path: string,
  listings: Listings,
): Promise<SampleFiles> {
  for (const file of (await listData(path, files.selection, listings)).files) {
    const known = Object.hasOwn(files.dialects, file.name) && files.dialects[file.name]!.sha256;
    if (!known || known === (await sha256OfFiles([file.path]))) continue;
    const { dialects } = await inferSurvey(path, files, listings);
    return { ...files, dialects };
  }
  return files;
}
