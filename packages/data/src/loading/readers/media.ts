/** Music, sound and video. `media/kinds.ts` lists them. */
import { inferMedia } from '../../media/infer-media.ts';
import { openMedia } from '../../media/media-dataset.ts';
import { mediumNamed } from '../../media/recipe-medium.ts';
import type { MediaSpec } from '../../specs/media.ts';
import { renamed } from '../apply-spec.ts';
import type { FoundSamples } from '../found.ts';
import { type Reader, readOptionsOf } from '../reader.ts';

export const mediaReader: Reader<MediaSpec, FoundSamples> = {
  holdsOutByDefault: true,
  infer(found, request, listings, { files }) {
    const { medium } = (files as { candidates: { medium: string } }).candidates;
    return inferMedia(mediumNamed(medium), found, request, listings);
  },
  open: async (spec, plan, opening) =>
    renamed(await openMedia(spec, plan.found, readOptionsOf(plan), opening), plan.spec),
};
