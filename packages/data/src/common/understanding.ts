/** What was understood of the data: one value, which the log and `coordinator inspect` show, the run stores, and a resume follows. */
import { LockstepError } from '@lockstep/shared';
import { z } from 'zod';

/** One thing that was decided about the data, by a guess or by an option. */
export interface Decision {
  /** What was decided: `files`, `splits`, `labels`. A data set has one decision on each topic. */
  readonly topic: string;
  /** A sentence for the log. */
  readonly summary: string;
  /** Lines that only `coordinator inspect` shows. They are not stored. */
  readonly details?: readonly string[] | undefined;
  /** The option that overrides the decision: `--labels`. */
  readonly option?: string | undefined;
  readonly isWarning?: boolean | undefined;
  /** Whether there was nothing to choose from, so that the log leaves the decision out. */
  readonly isObvious?: boolean | undefined;
  /** What a resume needs to read the data in the same way, as JSON. */
  readonly value?: unknown;
}

export interface Understanding {
  /** The version of the rules by which the data is read. A run keeps the one it began with. */
  readonly reading: number;
  readonly decisions: readonly Decision[];
}

/** The last release of each former reading, by the reading's number. Their rules are in the files called `former`. */
const lastReleases = ['0.1.0', '0.4.2', '0.6.0', '0.6.1', '0.6.2', '0.7.0'] as const;

/** The reading of new runs. If the same files and stored decisions come to give other samples, add a release to the list above. */
export const newestReading = lastReleases.length;

/** Whether a run began with this release or an older one. `understood` is undefined for a new run. */
export function readsAsIn(understood: Understanding | undefined, release: (typeof lastReleases)[number]): boolean {
  return understood !== undefined && understood.reading <= lastReleases.indexOf(release);
}

/** The value that a stored run has on a topic. Undefined for a new run, and if it has none. Throws `config-invalid`. */
export function storedValue<T>(understood: Understanding | undefined, topic: string, schema: z.ZodType<T>): T | undefined {
  const value = understood?.decisions.find((each) => each.topic === topic)?.value;
  return value === undefined ? undefined : parsed(schema, value);
}

const storedSchema = z.object({
  reading: z.int().min(0).max(newestReading),
  decisions: z.array(z.object({ topic: z.string(), summary: z.string(), value: z.unknown().optional() })),
});

/** What a run's config.json keeps of the value. */
export const toStored = (understood: Understanding): Understanding => storedSchema.parse(understood);

/** Reads the value from `about` of a run's config.json. Runs that stored none read as their version did. Throws `config-invalid`. */
export function fromStored({ data, lockstepVersion }: { readonly data?: unknown; readonly lockstepVersion?: unknown }): Understanding {
  if (data !== undefined) return parsed(storedSchema, data);
  const index = lastReleases.findIndex((release) => String(lockstepVersion).localeCompare(release, 'en', { numeric: true }) <= 0);
  return { reading: Math.min(index < 0 ? Infinity : index, lastReleases.indexOf('0.6.2')), decisions: [] };
}

function parsed<T>(schema: z.ZodType<T>, value: unknown): T {
  const result = schema.safeParse(value);
  if (result.success) return result.data;
  throw new LockstepError(
    'config-invalid',
    "about.data in the run's config.json, which says how its data is read, was changed or written by a later version of Lockstep. Restore the file, or upgrade Lockstep.",
    { cause: result.error },
  );
}

/** A decision as a line of the log. */
export const sentenceOf = ({ summary, option }: Decision): string =>
  option === undefined ? summary : `${summary.replace(/\.$/, '')} (${option}).`;
