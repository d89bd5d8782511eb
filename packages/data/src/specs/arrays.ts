/** The part of a spec for IDX files, NumPy's arrays, CIFAR and data modules. */
import { z } from 'zod';

/** The name of each array that holds a class, and that of its class, in the order of the classes. */
const classArraysSchema = z.array(z.object({ array: z.string(), name: z.string() })).readonly();
export type ClassArrays = z.infer<typeof classArraysSchema>;

export const arraysSpecSchema = z.object({
  kind: z.literal('arrays'),
  /** Whether IDX files store their images column by column. */
  isTransposed: z.boolean(),
  /** With these, the arrays are joined into the fields `image` and `label`. */
  classArrays: classArraysSchema.optional(),
  /** For the log: the array whose images are read, if others like it are left out. */
  imageArray: z.string().optional(),
  /** The encoding of arrays of byte strings. Absent for UTF-8. */
  encoding: z.string().optional(),
});
export type ArraysSpec = z.infer<typeof arraysSpecSchema>;
