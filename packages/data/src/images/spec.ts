/** The part of a spec for files of images. */
import { z } from 'zod';
import { unusableSchema } from '../common/unusable-files.ts';

export const imagesSpecSchema = z.object({
  kind: z.literal('images'),
  /** The size to which images are scaled. Without it, all images must have the same. */
  size: z
    .object({
      width: z.int(),
      height: z.int(),
      isCropped: z.boolean(),
      channels: z.literal([1, 3]).optional(),
    })
    .optional(),
  /** Whether neither a flag nor the recipe gave that size. */
  isSizeChosen: z.boolean().optional(),
  /** Whether images are turned upright by EXIF's orientation, and laid over white. */
  adjustsPixels: z.boolean(),
  unusable: unusableSchema,
});
export type ImagesSpec = z.infer<typeof imagesSpecSchema>;
