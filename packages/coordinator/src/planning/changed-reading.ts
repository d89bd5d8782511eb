/** What follows for a run whose files give other samples, since a reader has been corrected. */
import { isDeepStrictEqual } from 'node:util';
import {
  compareReadings,
  type DataPlan,
  fieldOf,
  learnedTestRefusal,
  type Listings,
  type ReadingChange,
  type StoredData,
} from '@lockstep/data/core';
import { type DataInput, dataInputsOf, type Logger, type Recipe } from '@lockstep/shared';
import { ResumeRefusal } from '../options/resume-refusal.ts';
import { fileMarksOf } from '../training/data/file-marks.ts';
import type { OpenData } from '../training/data/open-data.ts';
import type { RunMetadata } from './run-metadata.ts';

const inputsOf = (recipe: Recipe): DataInput[] =>
  recipe.phases.flatMap((phase) => dataInputsOf(recipe, phase));

/** Undefined unless the run has inferred its spec again, and gets other samples from the same files. */
export async function findChangedReading(
  plan: DataPlan,
  recipe: Recipe,
  { data, datasetSha256: sha256, given, fileMarks = [] }: RunMetadata,
  listings: Listings,
): ReturnType<typeof compareReadings> {
  if (data?.earlier === undefined || sha256 === undefined) return undefined;
  const trained = {
    stored: { ...data, earlier: data.earlier },
    sha256,
    samples: given?.samples,
    inputs: inputsOf(recipe),
    areOtherFiles: async (paths: readonly string[] | undefined) =>
      fileMarks.length > 0 && !isDeepStrictEqual(fileMarks, await fileMarksOf(paths)),
  };
  return compareReadings(plan, trained, listings);
}

export function logChangedReading(
  { before, after }: ReadingChange,
  hasLearnedTest: boolean,
  log: Logger,
): void {
  const were = before.samples === undefined ? '' : `, and there were ${before.samples}`;
  log.warn(
    `Lockstep reads the data differently than when this run began, since a reader has been corrected: there are ${after.samples} training samples${were}. The run keeps its weights and its position.`,
  );
  if (hasLearnedTest) log.warn(learnedTestRefusal);
}

/** Refuses the resume of a run whose model does not fit the samples that its files now give. */
export function refuseChangedReading(problem: string, cause?: unknown): ResumeRefusal {
  return new ResumeRefusal(
    `Lockstep reads the data differently than when this run began, since a reader has been corrected, and the model does not fit these samples. ${problem} Resume it with the version of Lockstep that began it (about.lockstepVersion in the run's config.json)`,
    'weights',
    { cause },
  );
}

/** Throws `resume-invalid` unless the classes of the data have the numbers that the model knows. */
export function checkClasses(recipe: Recipe, dataset: OpenData, stored: StoredData): void {
  for (const input of inputsOf(recipe)) {
    const { name = '', names } = fieldOf(input, dataset) ?? {};
    const { spec } = input;
    if (names === undefined || 'range' in spec) continue;
    const known = stored.earlier?.classes[name];
    // Without their names, only the number of the classes tells that one has come or gone.
    const isSame =
      known === undefined ? names.length === spec.classes : isDeepStrictEqual(names, known);
    if (!isSame)
      throw refuseChangedReading(`The classes of '${name}' are not those that it has learned.`);
  }
}

/** Whether data with the SHA-256 `now` is that with `was`, as it is or as corrected readers read it. */
export function isSameData(was: string, now: string, { changes = [] }: StoredData): boolean {
  return (
    was === now ||
    (changes.at(-1)?.after.sha256 === now && changes.some(({ before }) => before.sha256 === was))
  );
}
