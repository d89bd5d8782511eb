/** The parts of a spec for data with two images in each sample. */
import { z } from 'zod';
import { unusableSchema } from '../common/unusable-files.ts';
import { imageSizeSchema } from './images.ts';
import { dialectSchema, splitSourceSchema } from './layouts.ts';

const folderSide = z.object({
  /**
   * The name of the side's folders without that of their split: `A` for trainA and testA. `LR/X2`
   * needs both names, and `train` stands for the folders that are named after a split alone. Empty
   * for any folder: without a `word`, the side then has all files that the other has not.
   */
  folder: z.string(),
  /** What the side's file names have before and after the part that they share with a partner. */
  prefix: z.string(),
  suffix: z.string(),
  /** A word that the side's file names have, and those of their partners lack. */
  word: z.string().optional(),
  /** For several inputs to one target: its name is this many words at the start of theirs. */
  leadingWords: z.int().optional(),
});
export type FolderSide = z.infer<typeof folderSide>;

const half = z.enum(['left', 'right']);
const side = z.union([folderSide, z.object({ half })]);

/** Which files are the first and the second image of each sample. */
export const pairLayoutSchema = z.object({
  sides: z.tuple([side, side]),
  /** Whether the images of the training split are paired by their file names. */
  isPaired: z.boolean(),
  /** Whether the images of the test split are paired. It may have targets although training has none. */
  isTestPaired: z.boolean(),
  /** Whether neither `--fields` nor the names of the folders told which side is the input. */
  isOrderGuessed: z.boolean(),
  unusable: unusableSchema,
  /** For halves: the sizes of the files, as `512x256`, by which `predict` knows other pairs. */
  fileSizes: z.array(z.string()).optional(),
  /** The inputs that are left out, since their targets do not fit them in size. */
  misfits: z.array(z.string()).optional(),
  /** For the log: the names of the test images match, but they show different scenes. */
  isTestUnrelated: z.boolean().optional(),
  /** Set if the validation folders are the test split, although there are test folders. */
  testPart: z.literal('validation').optional(),
  /** The splits, unless the usual words in the names of folders tell them. */
  splits: z
    .object({
      train: splitSourceSchema,
      /** The first is the test split. None of them is trained on. */
      heldOut: z.array(splitSourceSchema).readonly(),
      dialects: z.record(z.string(), dialectSchema),
    })
    .optional(),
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
  /** Whether targets are cut or padded by a few pixels, to a whole multiple of their inputs. */
  trimsTargets: z.boolean().optional(),
});
export type PairsSpec = z.infer<typeof pairsSpecSchema>;

/** What a model needs to read new images as its run has read the pairs. */
export const knownPairsSchema = z.object({
  fields: pairsSpecSchema.shape.fields,
  /** For pairs side by side: the half of a file that each field is. */
  halves: z.tuple([half, half]).optional(),
  fileSizes: pairLayoutSchema.shape.fileSizes,
});
export type KnownPairs = z.infer<typeof knownPairsSchema>;
