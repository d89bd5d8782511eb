/** The part of a spec for music, sound and video. */
import { z } from 'zod';
import type { MediumFormat } from '@lockstep/shared';
import { unusableSchema } from '../common/unusable-files.ts';

export const mediaSpecSchema = z.object({
  kind: z.literal('media'),
  /** How sources become samples. Its `kind` is the medium. */
  format: z.custom<MediumFormat>((value) => typeof Object(value).kind === 'string'),
  /** A sentence for the log, if the format was chosen from the files. */
  formatSummary: z.string().optional(),
  unusable: unusableSchema,
});
export type MediaSpec = z.infer<typeof mediaSpecSchema>;
