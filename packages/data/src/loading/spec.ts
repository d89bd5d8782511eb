/**
 * The spec of a data set: all that was decided about how it is read, as plain JSON. A run stores it
 * and sends it to workers. Its names are relative to `--data`, so the data may move.
 */
import { z } from 'zod';
import { arraysSpecSchema } from '../specs/arrays.ts';
import { chatsSpecSchema } from '../specs/chats.ts';
import { imagesSpecSchema } from '../specs/images.ts';
import { labelsSpecSchema } from '../specs/labels.ts';
import { dialectsSchema, layoutSpecSchema } from '../specs/layouts.ts';
import { mediaSpecSchema } from '../specs/media.ts';
import { pairLayoutSchema, pairsSpecSchema } from '../specs/pairs.ts';
import { pixelsSpecSchema } from '../specs/pixels.ts';
import { tableSpecSchema } from '../specs/tables.ts';
import { textSpecSchema } from '../specs/text.ts';
import { arrayFormats } from './array-formats.ts';
import { fileNamesSchema, nameSchema } from './compact-names.ts';

/** Which of the files below `--data` count. */
const selectionSchema = z.object({
  include: z.string().optional(),
  exclude: z.string().optional(),
  /** Whether `--data` itself is a Parquet file of samples, and so is unpacked as an archive is. */
  unpacksParquet: z.boolean(),
  /** The archives that are read as folders. */
  archives: z.array(nameSchema).readonly(),
});
export type Selection = z.infer<typeof selectionSchema>;

/** Which of the selected files may be samples. */
const candidatesSchema = z.discriminatedUnion('format', [
  /** `hasNetpbm`: whether PBM, PGM and PPM files count. */
  z.object({ format: z.literal('images'), hasNetpbm: z.boolean() }),
  z.object({ format: z.literal('sample-arrays') }),
  /** `isAsked`: whether the recipe needs this medium, so that images may be its frames. */
  z.object({ format: z.literal('media'), medium: z.string(), isAsked: z.boolean() }),
]);
export type Candidates = z.infer<typeof candidatesSchema>;

/** Data with a file for each sample. */
const sampleFilesSchema = z.object({
  kind: z.literal('samples'),
  selection: selectionSchema,
  candidates: candidatesSchema,
  /** The encoding of the files that describe the samples. Absent for UTF-8. */
  encoding: z.string().optional(),
  dialects: dialectsSchema,
  layout: layoutSpecSchema,
});
export type SampleFiles = z.infer<typeof sampleFilesSchema>;

/** Images of which each sample has two. */
const pairFilesSchema = z.object({
  kind: z.literal('pairs'),
  selection: selectionSchema,
  layout: pairLayoutSchema,
});
export type PairFiles = z.infer<typeof pairFilesSchema>;

const formatSchema = z.enum(['text', 'table', ...arrayFormats]);
/** The formats whose files hold many samples each. */
export type Format = z.infer<typeof formatSchema>;

const splitSchema = z.object({
  /** A data module is code, which runs only if `--data` itself names it. */
  format: formatSchema.refine((format): boolean => format !== 'module'),
  names: fileNamesSchema,
  /** The folder of the files. Of texts: the folder or file that messages name. */
  location: nameSchema.optional(),
  /** Whether the files hold this split alone. */
  isOfSplit: z.boolean(),
});
export type NamedSplit = z.infer<typeof splitSchema>;

/** Texts, tables or arrays in a folder or an archive. */
const splitFilesSchema = z.object({
  kind: z.literal('splits'),
  selection: selectionSchema,
  train: splitSchema,
  /** `refusal`: the message that says why there is no test split. */
  test: z.union([splitSchema, z.object({ refusal: z.string() })]),
  /** For the log: the first files or folders of texts that are the test split, and that are not read. */
  textEntries: z.object({ test: z.array(z.string()), unread: z.array(z.string()) }).optional(),
});
export type NamedSplits = z.infer<typeof splitFilesSchema>;

/** The text, table or arrays that `--data` names, and the test split beside that file. */
const oneFileSchema = z.object({
  kind: z.literal('file'),
  format: formatSchema,
  ending: z.string(),
});
export type OneFile = z.infer<typeof oneFileSchema>;

const filesSchema = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('mnist') }),
  oneFileSchema,
  splitFilesSchema,
  sampleFilesSchema,
  pairFilesSchema,
]);
export type FilesSpec = z.infer<typeof filesSchema>;

const readerSchema = z.discriminatedUnion('kind', [
  imagesSpecSchema,
  pairsSpecSchema,
  z.object({ kind: z.literal('sample-arrays') }),
  mediaSpecSchema,
  arraysSpecSchema,
  tableSpecSchema,
  textSpecSchema,
  chatsSpecSchema,
]);
export type ReaderSpec = z.infer<typeof readerSchema>;

export const datasetSpecSchema = z.object({
  /** Which files make up each split. */
  files: filesSchema,
  /** How these files become samples. */
  reader: readerSchema,
  /** `--fields`, `--hold-out` and `--group-by`. */
  fields: z.string().optional(),
  holdOut: z.number().optional(),
  groupBy: z.string().optional(),
  /** `--validation`, if samples are set aside. */
  validation: z.number().optional(),
  /** The arrays that are converted to images of bytes, with their channels last. */
  pixels: pixelsSpecSchema.optional(),
  /** How arrays become images and classes. Without it, they are read as they are stored. */
  labels: labelsSpecSchema.optional(),
  /** The names of classes in the order of an earlier run, by field. */
  classOrder: z.record(z.string(), z.array(z.string()).readonly()).optional(),
  /**
   * For differential privacy: each sample is read and split independently of the others, chats are
   * not packed, and the recipe numbers categories.
   */
  isPrivate: z.boolean(),
  /** Whether the model has trained on samples of the test split, which therefore cannot be opened. */
  hasLearnedTest: z.literal(true).optional(),
});
export type DatasetSpec = z.infer<typeof datasetSpecSchema>;

/** Whether the samples are in arrays or a table of pixels, which may be converted to images. */
export function holdsArrays({ files, reader }: DatasetSpec): boolean {
  // A data module names its fields and classes itself.
  if (files.kind === 'mnist' || (files.kind === 'file' && files.format === 'module')) return false;
  return ['arrays', 'pixel-table', 'sample-arrays'].includes(reader.kind);
}
