/** The part of a spec that says how labels beside images in arrays or a table become classes. */
import { z } from 'zod';

export const labelsSpecSchema = z.object({
  /** The field that is read as `image`, if it has another name. */
  images: z.string().optional(),
  /** The field that is read as `label`. Without one, the samples have no classes. */
  source: z
    .object({
      field: z.string(),
      /** The label in the file for each class, in the order of the classes. */
      values: z.array(z.union([z.int(), z.string()])).readonly(),
      /** The name of each class, if the data has a list of them. */
      names: z.array(z.string()).readonly().optional(),
    })
    .optional(),
  /** For the log: a sentence on each array that could be labels, and is left out. */
  leftOut: z.array(z.string()).readonly(),
});
export type LabelsSpec = z.infer<typeof labelsSpecSchema>;
export type LabelSource = NonNullable<LabelsSpec['source']>;
