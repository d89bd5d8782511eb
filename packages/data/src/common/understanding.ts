/**
 * The decisions about the data: one value, which the log and `coordinator inspect` show, the run
 * stores, and a resume follows.
 */
import { LockstepError } from '@lockstep/shared';
import type { z } from 'zod';

/** One thing that was decided about the data, by a guess or by an option. */
export interface Decision {
  /**
   * The subject of the decision: `files`, `splits`, `labels`. A data set has one decision on each
   * topic.
   */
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
  /** The value that a resume needs to read the data in the same way, as JSON. */
  readonly value?: unknown;
}

export interface DataDecisions {
  /**
   * The version of the rules for reading data with which the run began. `former-rules.ts`
   * interprets it. config.json stores it under this name.
   */
  readonly reading: number;
  readonly decisions: readonly Decision[];
}

/**
 * The value that a stored run has on a topic. Undefined for a new run, and if it has none. Throws
 * `config-invalid`.
 */
export function storedValue<T>(
  understood: DataDecisions | undefined,
  topic: string,
  schema: z.ZodType<T>,
): T | undefined {
  const value = understood?.decisions.find((each) => each.topic === topic)?.value;
  return value === undefined ? undefined : parsed(schema, value);
}

/** Checks a part of what a run has stored. Throws `config-invalid`. */
export function parsed<T>(schema: z.ZodType<T>, value: unknown): T {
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
export type FormerRun = DataDecisions;
