/** `about` in config.json: what a run was made with, beside its options. Pure. */
import { fromStored } from '@lockstep/data/core';
import { argumentsSchema, deviceKinds, privacySchema, runBasesSchema } from '@lockstep/shared';
import { z } from 'zod';
import type { ConfigFile } from '../options/resolve-options.ts';
import { planValuesSchema } from './plan-values.ts';

const count = z.int().min(0).optional();

/** How the key of a run follows from its secret. No field tells anything of the secret. */
const keyFactsSchema = z.object({
  /**
   * A hash of the run's settings: runs that share a secret and differ in anything have independent
   * batches and noise.
   */
  salt: z.string(),
  /** Tells whether a resumed run has the secret and the options that it began with. */
  check: z.string(),
  /** The round from which this key holds, if the run began with another (`start/resume-privacy.ts`). */
  sinceRound: count,
  /** The rounds that earlier keys have spent on steps which the run then gave up. */
  lostRounds: count,
  /** The furthest step that the run had computed with this key when it was last resumed. */
  reachedStep: count,
});
export type KeyFacts = Readonly<z.infer<typeof keyFactsSchema>>;

/** A damaged field counts as absent. */
const field = <Schema extends z.ZodType>(schema: Schema) => schema.optional().catch(undefined);
const text = field(z.string());

const metadataSchema = z.object({
  lockstepVersion: text,
  runId: text,
  recipeHash: text,
  datasetSha256: text,
  initialSha256: text,
  backend: text,
  fingerprint: text,
  /** That of the workers with which it began. */
  deviceKind: field(z.enum(deviceKinds)),
  /** The arguments of the recipe, if that is a function. */
  given: field(argumentsSchema),
  /** The main values of its plan, with their origins. */
  plan: field(planValuesSchema),
  /** How the data is read. Throws if that is damaged. */
  data: z.unknown().transform(fromStored).optional(),
  /** The files of the run's frozen bases, and where they last were. */
  bases: field(runBasesSchema),
  /** The `fileMarksOf` the run's data. */
  fileMarks: field(z.array(z.string()).readonly()),
  privacy: field(privacySchema),
  privacyKey: field(keyFactsSchema),
  /** Marks a run that trains with noise, but whose first steps have broken the guarantee. */
  hasNoEpsilon: field(z.literal(true)),
});

export type RunMetadata = {
  readonly [Name in keyof z.infer<typeof metadataSchema>]?: NonNullable<
    z.infer<typeof metadataSchema>[Name]
  >;
};

/** Reads the metadata in a config.json. Migrated and hand-written files have fewer fields. */
export function readRunMetadata({ about }: ConfigFile): RunMetadata {
  const { privacy, privacyKey, ...others } = metadataSchema.safeParse(about).data ?? {};
  const fields = Object.entries({
    ...others,
    ...(privacy && privacyKey && { privacy, privacyKey }),
  });
  return Object.fromEntries(fields.filter(([, value]) => value !== undefined));
}
