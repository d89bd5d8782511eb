/** The part of a spec for IDX files, NumPy's arrays, CIFAR and data modules. */
import { z } from 'zod';

export const arraysSpecSchema = z.object({
  kind: z.literal('arrays'),
  /** Whether IDX files store their images column by column. */
  isTransposed: z.boolean(),
  /**
   * Whether the name of an array may tell its split. Otherwise only archives have splits, and only
   * if they have arrays that end in `_train` or `_test`.
   */
  findsSplitsInNames: z.boolean(),
  /** Whether `true` is white as a pixel, and not the level 1. */
  readsTrueAsWhite: z.boolean(),
});
export type ArraysSpec = z.infer<typeof arraysSpecSchema>;
