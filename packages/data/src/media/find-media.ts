/** Surveys the files of music, sound or video below `--data`, as those of images are surveyed. */
import type { DataChoices } from '../common/data-request.ts';
import type { FileList } from '../common/file-list.ts';
import { keeps } from '../common/former-rules.ts';
import { refuseData } from '../common/refuse-data.ts';
import { someFiles } from '../common/wording.ts';
import { type Survey, surveyOf } from '../layouts/layout.ts';
import { imageKind, type SampleKind } from '../layouts/sample-kind.ts';
import type { SampleSets } from '../layouts/sample-set.ts';
import { guessMedium, type MediumSources, sourcesOf } from './guess-medium.ts';
import { usualHoldOut } from './held-out.ts';
import type { Medium } from './medium.ts';
import { mediumNamed } from './recipe-medium.ts';

export interface FoundMedia extends SampleSets {
  readonly format: 'media';
  readonly kind: string;
}

/**
 * `kind`: the medium that the recipe needs. Without one, it is guessed, and undefined is returned
 * for other data. Throws `data-invalid`.
 */
export async function surveyMedia(
  list: FileList,
  kind: string | undefined,
  choices: DataChoices,
): Promise<{ readonly medium: Medium; readonly survey: Survey } | undefined> {
  const found = await (kind === undefined ? guessMedium(list) : sourcesOfKind(kind, list, choices));
  if (found === undefined) return undefined;
  const { medium, sources } = found;
  if (choices.captions !== undefined)
    refuseData(
      `--captions is for images, and ${list.path} holds ${medium.nouns.source}s. Drop it.`,
    );
  const isFormer = keeps(choices.understood, 'surveysImagesAlone');
  const sampleKind: SampleKind = {
    containers: /^data$/i,
    preferredFormats: [],
    hasMasks: false,
    ...medium.layout,
    ...(isFormer && { containers: imageKind.containers }),
    hasCaptions: false,
    usualHoldOut,
  };
  return { medium, survey: await surveyOf(list, sources, sampleKind, choices, !isFormer) };
}

/** The sources of the medium that a recipe needs. Throws `data-invalid` if there are none. */
async function sourcesOfKind(
  kind: string,
  { path, files }: FileList,
  { understood }: DataChoices,
): Promise<MediumSources> {
  const medium = mediumNamed(kind);
  const sources = await sourcesOf(medium, files, true, understood);
  if (sources.length > 0) return { medium, sources };
  const found = files.length === 0 ? 'is empty' : `has only ${someFiles(files)}`;
  return refuseData(
    `The recipe learns ${kind}, and ${path} ${found}. Give --data a folder of ${medium.nouns.source}s, or leave out --recipe.`,
  );
}
