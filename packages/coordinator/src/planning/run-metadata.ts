/** `about` in config.json: what a run was made with, beside its options. Pure. */
import { type StoredData, fromStored } from '@lockstep/data/core';
import {
  argumentsSchema,
  type DeviceKind,
  deviceKinds,
  type Privacy,
  privacySchema,
  type RecipeArguments,
  type RunBases,
  runBasesSchema,
} from '@lockstep/shared';
import { z } from 'zod';
import type { ConfigFile } from '../options/resolve-options.ts';
import { type PlanValues, planValuesSchema } from './plan-values.ts';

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

const facts = [
  'lockstepVersion',
  'runId',
  'recipeHash',
  'datasetSha256',
  'initialSha256',
  'backend',
  'fingerprint',
] as const;

export interface RunMetadata extends Partial<Readonly<Record<(typeof facts)[number], string>>> {
  /** That of the workers with which it began. */
  readonly deviceKind?: DeviceKind;
  /** The arguments of the recipe, if that is a function. */
  readonly given?: RecipeArguments;
  /** The main values of its plan, with their origins. */
  readonly plan?: PlanValues;
  /** How the data is read. */
  readonly data?: StoredData;
  /** The files of the run's frozen bases, and where they last were. */
  readonly bases?: RunBases;
  /** The `fileMarksOf` the run's data. */
  readonly fileMarks?: readonly string[];
  readonly privacy?: Privacy;
  readonly privacyKey?: KeyFacts;
  /** Marks a run that trains with noise, but whose first steps have broken the guarantee. */
  readonly hasNoEpsilon?: true;
}

/** Reads the metadata in a config.json. Migrated and hand-written files have fewer fields. */
export function readRunMetadata({ about }: ConfigFile): RunMetadata {
  const values = (about ?? {}) as Readonly<Record<string, unknown>>;
  const args = argumentsSchema.safeParse(values['given']);
  const deviceKind = deviceKinds.find((kind) => kind === values['deviceKind']);
  const plan = planValuesSchema.safeParse(values['plan']);
  const bases = runBasesSchema.safeParse(values['bases']);
  const fileMarks = z.array(z.string()).safeParse(values['fileMarks']);
  const privacy = privacySchema.safeParse(values['privacy']);
  const privacyKey = keyFactsSchema.safeParse(values['privacyKey']);
  return {
    ...Object.fromEntries(
      facts.flatMap((name) => (typeof values[name] === 'string' ? [[name, values[name]]] : [])),
    ),
    ...(deviceKind && { deviceKind }),
    ...(args.success ? { given: args.data } : {}),
    ...(plan.success ? { plan: plan.data } : {}),
    ...(values['data'] !== undefined && { data: fromStored(values['data']) }),
    ...(bases.success ? { bases: bases.data } : {}),
    ...(fileMarks.success ? { fileMarks: fileMarks.data } : {}),
    ...(values['hasNoEpsilon'] === true && { hasNoEpsilon: true }),
    ...(privacy.success && privacyKey.success
      ? { privacy: privacy.data, privacyKey: privacyKey.data }
      : {}),
  };
}
