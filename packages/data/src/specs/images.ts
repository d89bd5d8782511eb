/** The part of a spec for files of images. */
import { z } from 'zod';
import { unusableSchema } from '../common/unusable-files.ts';

export const imageSizeSchema = z.object({
  width: z.int(),
  height: z.int(),
  /** Whether images are cropped to the proportions of this size; otherwise they are stretched. */
  isCropped: z.boolean(),
  /** 1 for grey, 3 for colours. Undefined: 1 if all images are grey, otherwise 3. */
  channels: z.literal([1, 3]).optional(),
});
export type ImageSize = z.infer<typeof imageSizeSchema>;

export const imagesSpecSchema = z.object({
  kind: z.literal('images'),
  /** The size to which images are scaled. Without it, all images must have the same. */
  size: imageSizeSchema.optional(),
  /** Whether neither a flag nor the recipe gave that size. */
  isSizeChosen: z.boolean().optional(),
  unusable: unusableSchema,
});
export type ImagesSpec = z.infer<typeof imagesSpecSchema>;
