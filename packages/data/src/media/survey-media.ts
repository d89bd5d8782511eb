/** What the survey of the files below `--data` needs to know of music, sound and video. */
import type { ListedFile } from '../common/file-list.ts';
import type { SampleKind } from '../layouts/sample-kind.ts';
import { defaultHoldOut } from './held-out.ts';
import type { Medium, Source } from './medium.ts';

export const sampleKindOf = (medium: Medium): SampleKind => ({
  containers: /^data$/i,
  preferredFormats: [],
  hasMasks: false,
  ...medium.layout,
  hasCaptions: false,
  defaultHoldOut,
});

/** `isAsked`: whether the recipe needs this medium, so that images may be its frames. */
export async function sourcesOf(
  medium: Medium,
  files: readonly ListedFile[],
  isAsked: boolean,
): Promise<readonly Source[]> {
  const reader = await medium.loadReader();
  return (
    (await reader.sourcesAmong?.(files, isAsked)) ?? files.filter(({ name }) => medium.reads(name))
  );
}
