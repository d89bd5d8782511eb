/** Finds the files of a spec with a file for each sample, with their labels and captions. */
import { filesOf } from '../common/file-list.ts';
import type { Listings } from '../common/listings.ts';
import { describeLayout, usedAnnotations } from '../layouts/describe-layout.ts';
import { readLayout } from '../layouts/layout.ts';
import { describeFiles } from './describe-files.ts';
import type { FoundSamples } from './found.ts';
import { surveyBySpec } from './list-data.ts';
import type { SampleFiles } from './spec.ts';

export async function findSamples(
  files: SampleFiles,
  path: string,
  holdOut: number | undefined,
  hasCaptions: boolean,
  listings: Listings,
): Promise<FoundSamples | undefined> {
  const { candidates, layout: spec } = files;
  const survey = await surveyBySpec(path, files, listings);
  return listings.once(['samples', path, files, holdOut, hasCaptions], () => {
    const layout = readLayout(survey, spec, holdOut);
    const { train, test } = layout;
    if (train.read.length === 0) return undefined;
    const annotations = usedAnnotations(survey.all, spec, layout).flatMap((each) => each.files);
    const read = filesOf([...train.read, ...(test?.read ?? []), ...annotations]);
    const decisions = [
      describeFiles(survey.list.files, read, survey, candidates.format === 'media'),
      ...describeLayout(survey, spec, layout, hasCaptions && candidates.format === 'images'),
    ];
    return { kind: 'samples', train: train.set, test: test?.set, decisions };
  });
}
