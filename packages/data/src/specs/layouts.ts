/** The part of a spec that says where the splits, classes and captions of sample files are. */
import { z } from 'zod';
import { tableFormat } from './rows.ts';

const columnsSchema = z.object({
  tables: z.array(z.string()).readonly(),
  columns: z.array(z.string()).readonly(),
});
/** Some columns of some annotations. */
export type Columns = z.infer<typeof columnsSchema>;

export const splitSourceSchema = z.union([
  /** The samples below a folder; '' for all. */
  z.object({ folder: z.string() }),
  /** The samples below all folders of this name. */
  z.object({ folders: z.string() }),
  z.object({ list: z.string() }),
  columnsSchema.extend({ value: z.string() }),
]);
export type SplitSource = z.infer<typeof splitSourceSchema>;

const splitsSchema = z.object({
  train: splitSourceSchema,
  test: splitSourceSchema.optional(),
  /** Samples that are neither trained on nor tested on, although `train` may include them. */
  setAside: z.array(splitSourceSchema).readonly().default([]),
  /** Sentences for the log on why these splits were chosen. */
  remark: z.string().optional(),
});

/**
 * `folders`: the outermost folders that differ. `subfolders`: each folder within those is a class
 * of its own.
 */
export const labelKeywords = ['none', 'folders', 'subfolders', 'names'] as const;
export const labelSourceSchema = z.union([z.enum(labelKeywords), columnsSchema]);
export type LabelSource = z.infer<typeof labelSourceSchema>;

export const captionKeywords = ['none', 'names'] as const;
export const captionSourceSchema = z.union([z.enum(captionKeywords), columnsSchema]);
export type CaptionSource = z.infer<typeof captionSourceSchema>;

export const layoutSpecSchema = z.object({
  splits: splitsSchema,
  labels: labelSourceSchema,
  /** The source of the test split's labels, if it lacks the class folders of the training split. */
  testLabels: z.union([z.literal('none'), columnsSchema]).optional(),
  /** For the log: `--labels` was given, so that data without classes is no surprise. */
  areLabelsGiven: z.boolean().optional(),
  /** For the log: folders are no classes, since each split has its own. */
  areAlbums: z.boolean().optional(),
  captions: captionSourceSchema,
  /** The groups that stay whole if a share is held out, as a value of `--group-by`. */
  groupBy: z.string(),
});
export type LayoutSpec = z.infer<typeof layoutSpecSchema>;

export const dialectSchema = tableFormat.extend({
  /** For a list, whose lines begin with a sample's name. `names`: those of its last columns. */
  list: z.object({ names: z.array(z.string()).optional() }).optional(),
});
/** How a text or a workbook that describes samples becomes rows. */
export type Dialect = z.infer<typeof dialectSchema>;

/** The dialect of each such file by its name, with the SHA-256 of the file that it is of. */
export const dialectsSchema = z.record(z.string(), dialectSchema.extend({ sha256: z.string() }));
export type Dialects = z.infer<typeof dialectsSchema>;
