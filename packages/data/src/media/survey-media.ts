/** What the survey of the files below `--data` needs to know of music, sound and video. */
import type { ListedFile } from '../common/file-list.ts';
import { imageKind, type SampleKind } from '../layouts/sample-kind.ts';
import type { Conventions } from '../specs/layouts.ts';
import { defaultHoldOut } from './held-out.ts';
import type { Medium, Source } from './medium.ts';

export const sampleKindOf = (medium: Medium, conventions: Conventions): SampleKind => ({
  containers: /^data$/i,
  preferredFormats: [],
  hasMasks: false,
  ...medium.layout,
  ...(!conventions.knowsMediaLayouts && { containers: imageKind.containers }),
  hasCaptions: false,
  defaultHoldOut,
});

/** `isAsked`: whether the recipe needs this medium, so that images may be its frames. */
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
