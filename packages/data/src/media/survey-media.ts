/** Surveys the files of music, sound or video below `--data`, as those of images are surveyed. */
import type { FileList, ListedFile } from '../common/file-list.ts';
import { imageKind, type SampleKind } from '../layouts/sample-kind.ts';
import type { Conventions } from '../layouts/spec.ts';
import { type FileInventory, surveyOf } from '../layouts/file-inventory.ts';
import { defaultHoldOut } from './held-out.ts';
import type { Medium, Source } from './medium.ts';

/** `isAsked`: whether the recipe needs this medium, so that images may be its frames. */
export async function surveyMedia(
  list: FileList,
  medium: Medium,
  isAsked: boolean,
  conventions: Conventions,
): Promise<FileInventory> {
  const kind: SampleKind = {
    containers: /^data$/i,
    preferredFormats: [],
    hasMasks: false,
    ...medium.layout,
    ...(!conventions.knowsMediaLayouts && { containers: imageKind.containers }),
    hasCaptions: false,
    defaultHoldOut,
  };
  const sources = await sourcesOf(medium, list.files, isAsked, conventions);
  return surveyOf(list, sources, kind, conventions);
}

export async function sourcesOf(
  medium: Medium,
  files: readonly ListedFile[],
  isAsked: boolean,
  conventions: Conventions,
): Promise<readonly Source[]> {
  const reader = await medium.loadReader();
  const isSource = ({ name }: ListedFile): boolean =>
    medium.reads(name) && (conventions.knowsMediaLayouts || !medium.needsConversion?.(name));
  return (await reader.sourcesAmong?.(files, isAsked, conventions)) ?? files.filter(isSource);
}
