/** The parts of a spec for data with two images in each sample. */
import { z } from 'zod';
import { unusableSchema } from '../common/unusable-files.ts';
import { imageSizeSchema } from '../images/spec.ts';

const folderSide = z.object({
  /** The name of the side's folders without that of their split: `A` for trainA and testA. */
  folder: z.string(),
  /** What the side's file names have before and after the part that they share with a partner. */
  prefix: z.string(),
  suffix: z.string(),
});
export type FolderSide = z.infer<typeof folderSide>;

const side = z.union([folderSide, z.object({ half: z.enum(['left', 'right']) })]);

/** Which files are the first and the second image of each sample. */
export const pairLayoutSchema = z.object({
  sides: z.tuple([side, side]),
  /** Whether the images of the training split are paired by their file names. */
  isPaired: z.boolean(),
  /** The same for the test split, which may have targets although training has none. */
  isTestPaired: z.boolean(),
  /** Whether neither `--fields` nor the names of the folders told which side is the input. */
  isOrderGuessed: z.boolean(),
  unusable: unusableSchema,
});
export type PairLayout = z.infer<typeof pairLayoutSchema>;

const pairField = z.object({
  name: z.string(),
  /** [height, width, channels] of what a recipe gets: a crop, or the whole scaled image. */
  shape: z.tuple([z.int(), z.int(), z.int()]),
  /** The size to which images are scaled first. Without it, they keep their resolution. */
  size: imageSizeSchema.optional(),
});

export const pairsSpecSchema = z.object({
  kind: z.literal('image-pairs'),
  fields: z.tuple([pairField, pairField]),
  /** Whether the fields are random crops, for a recipe that needs `cropSize`. */
  takesCrops: z.boolean(),
});
export type PairsSpec = z.infer<typeof pairsSpecSchema>;
