/** `about.data` in a run's config.json: how the run reads its data. */
import { LockstepError } from '@lockstep/shared';
import { z } from 'zod';
import type { Decision } from '../common/understanding.ts';
import { type KnownChats, knownChatsSchema } from '../specs/chats.ts';
import { layoutSpecSchema } from '../specs/layouts.ts';
import { type KnownPairs, knownPairsSchema } from '../specs/pairs.ts';
import { type KnownTable, knownTableSchema } from '../specs/tables.ts';
import { datasetSpecSchema } from './spec.ts';

/**
 * The edition of the readers. Raise it with a correction by which a stored spec gives other samples,
 * or should: runs with a lower one infer their spec again.
 */
export const newestReading = 10;

/** What is known of how a run read its data, before it infers its spec again. */
const earlierReadingSchema = z.object({
  /** What a spec would say, for a run that has none. */
  table: knownTableSchema.optional(),
  chats: knownChatsSchema.optional(),
  classOrder: datasetSpecSchema.shape.classOrder,
  layout: layoutSpecSchema.optional(),
  /** The names of the model's classes in their order, by field. */
  classes: z.record(z.string(), z.array(z.string()).readonly()),
  /** Whether the model was made for samples without labels. */
  lacksLabels: z.boolean(),
  /** Whether the samples of `--hold-out` were chosen by their positions alone. */
  wasSplitByPosition: z.boolean(),
  /** The kinds of readers that cannot compute the SHA-256 which the run has of its files. */
  unverifiable: z.array(z.string()).readonly(),
});
export type EarlierReading = z.infer<typeof earlierReadingSchema>;

/** Corrected readers have made other samples of the same files. */
const readingChangeSchema = z.object({
  /** The data's SHA-256, which earlier checkpoints have, and its training samples, if known. */
  before: z.object({ sha256: z.string(), samples: z.int().optional() }),
  after: z.object({ sha256: z.string(), samples: z.int() }),
});
export type ReadingChange = z.infer<typeof readingChangeSchema>;

/** What a run has trained on, for the runs that begin with its weights. */
const stageDataSchema = z.object({
  /** The run, as `--init-from` has named it. */
  source: z.string(),
  /** Its `--data`. Absent for MNIST. */
  place: z.string().optional(),
  fileMarks: z.array(z.string()).readonly(),
  sha256: z.string(),
  holdOut: z.number().optional(),
  groupBy: z.string().optional(),
  isPrivate: z.boolean(),
  hasLearnedTest: z.literal(true).optional(),
  /** A hash of what else decides the samples of a held-out share, if all of that is known. */
  splitRule: z.string().optional(),
  /** For data with a file for each sample: a hash of the rule that names the training split. */
  trainingPart: z.string().optional(),
});
export type StageData = z.infer<typeof stageDataSchema>;

export const storedDataSchema = z.object({
  format: z.literal(3),
  reading: z.int().min(0).max(newestReading),
  /** Absent only with `known`, or with an `earlier` reading. */
  spec: datasetSpecSchema.optional(),
  /** Present as long as `reading` is not the newest. */
  earlier: earlierReadingSchema.optional(),
  /** Whether the run has read its tables or texts in an encoding that it has not stored. */
  lacksEncoding: z.literal(true).optional(),
  /** Each change of the run's samples, the oldest first. */
  changes: z.array(readingChangeSchema).readonly().optional(),
  /** Whether each sample was read and split independently of the others from the first step on. */
  beganIndependent: z.boolean().optional(),
  /** The data of the runs that this one began from, the nearest first. */
  earlierStages: z.array(stageDataSchema).readonly().optional(),
  decisions: z.array(
    z.object({ topic: z.string(), summary: z.string(), value: z.unknown().optional() }),
  ),
});

/** All that a model needs of its data's spec to read new samples, and to write its own. */
export const knownDataSchema = z.object({
  table: knownTableSchema.optional(),
  chats: knownChatsSchema.optional(),
  pairs: knownPairsSchema.optional(),
});
export type KnownData = z.infer<typeof knownDataSchema>;

/** What a run keeps about its data. */
export interface StoredData extends Readonly<
  Omit<z.infer<typeof storedDataSchema>, 'format' | 'decisions'>
> {
  /** What a model that is used without its run has in place of a spec. No config.json has it. */
  readonly known?: KnownData | undefined;
  readonly decisions: readonly Decision[];
}

/** Returns the value of `about.data`. */
export const toStored = (data: StoredData): object =>
  storedDataSchema.parse({ format: 3, ...data });

/** Reads the value of `about.data`. Throws `config-invalid`. */
export function fromStored(data: unknown): StoredData {
  const result = storedDataSchema.safeParse(data);
  if (result.success) return result.data;
  throw new LockstepError(
    'config-invalid',
    "The field about.data of the run's config.json, which says how the data is read, was edited, or was written by a later version of Lockstep. Restore the file, or upgrade Lockstep.",
    { cause: result.error },
  );
}

/** Whether a run has read and split each sample independently of the others, in all its steps. */
export const wasIndependent = ({ beganIndependent }: StoredData): boolean =>
  beganIndependent === true;

/** What a run knows of its table without the files. Empty for other data. */
export function knownTableOf(run: StoredData | undefined): KnownTable {
  const reader = run?.spec?.reader;
  if (reader === undefined) return (run?.known ?? run?.earlier)?.table ?? {};
  if (reader.kind === 'pixel-table') return { ...reader, pixels: run?.spec?.pixels?.[0] };
  return reader.kind === 'table' ? reader : {};
}

/** What a run knows of its chats without their files. Empty for other data. */
export function knownChatsOf({ spec, known, earlier }: StoredData): KnownChats {
  if (spec === undefined) return (known ?? earlier)?.chats ?? {};
  return spec.reader.kind === 'chats' ? spec.reader : {};
}

/** What a run knows of its pairs of images without their files. Undefined for other data. */
export function knownPairsOf({ spec, known }: StoredData): KnownPairs | undefined {
  if (spec === undefined) return known?.pairs;
  const { files, reader } = spec;
  if (files.kind !== 'pairs' || reader.kind !== 'image-pairs') return undefined;
  const { sides, fileSizes } = files.layout;
  const [first, second] = sides.map((side) => ('half' in side ? side.half : undefined));
  return { fields: reader.fields, halves: first && second && [first, second], fileSizes };
}
