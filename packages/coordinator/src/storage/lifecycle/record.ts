/** What config.json records of a run's life, beside its options. Pure. */
import { explain, LockstepError } from '@lockstep/shared';
import { z } from 'zod';
import { changesSchema, type OptionChange, steeredSchema } from '../../options/changes.ts';
import { type Base, type ConfigFile, fileChanges } from '../../options/resolve-options.ts';
import { parseCheckpointName } from '../checkpoint/name.ts';

const checkpoint = z.string().refine((name) => parseCheckpointName(name) !== undefined);

const rollbackSchema = z.object({
  /** The checkpoint to which the run went back. */
  to: checkpoint,
  /**
   * The request, with each length that it has come with. It is absent if the run went back because
   * it could use no later checkpoint.
   */
  asked: z
    .object({ attempt: z.int(), steps: z.array(z.int()), options: steeredSchema })
    .exactOptional(),
  /** Where the run stood. A mirror that is no further than this loses nothing by following. */
  from: z.object({ newest: checkpoint, changes: changesSchema }),
  /** The folder in set-aside/ with the steps that were given up, if there were any. */
  setAside: z
    .string()
    .regex(/^\d+-step-\d+$/)
    .exactOptional(),
});
export type Rollback = z.infer<typeof rollbackSchema>;

const aboutSchema = z.object({
  runId: z.string().optional(),
  formerEnds: z.array(z.int().min(1)).default([]),
  rollbacks: z.array(rollbackSchema).default([]),
  /** Whether files of the last rollback may still have to be moved. */
  isRollingBack: z.boolean().default(false),
  /** Marks a run in set-aside/ that nobody has resumed, and that may therefore be pruned. */
  isSetAside: z.boolean().default(false),
  /** The mirror of the run that this one was split from, until this one is resumed. */
  formerMirror: z.string().optional(),
});
type About = z.infer<typeof aboutSchema>;

export interface RunRecord {
  readonly changes: readonly OptionChange[];
  /** The steps, off the interval of evaluations, at which the run ended before it was made longer. */
  readonly formerEnds: readonly number[];
  readonly rollbacks: readonly Rollback[];
}

/** Throws `config-invalid`. */
export function parseRecord(base: Base): RunRecord & About {
  const about = aboutSchema.safeParse(base.file.about ?? {});
  if (about.success) return { ...about.data, changes: fileChanges(base) };
  throw new LockstepError(
    'config-invalid',
    `${base.path}: 'about' is damaged (${explain(about.error)}). Restore a good copy.`,
  );
}

export function withAbout(
  file: ConfigFile,
  about: { readonly [Name in keyof About]?: About[Name] | undefined },
): ConfigFile {
  return { ...file, about: { ...(file.about as object), ...about } };
}
