/**
 * config.json: every option as it was resolved, so that --config gives the same run, and `about`:
 * what the run was made with. Pure.
 */
import { resolve } from 'node:path';
import {
  givenSchema,
  type Privacy,
  privacySchema,
  type RecipeArguments,
  rowNames,
  type RunBases,
  runBasesSchema,
  version,
} from '@lockstep/shared';
import { fromStored, toStored, type DataDecisions } from '@lockstep/data';
import { z } from 'zod';
import { fixedOptions, type Options } from '../options/option-table.ts';
import { type Base, type ConfigFile, fileOptions } from '../options/resolve-options.ts';
import { absoluteSource } from './initial-weights/read.ts';
import type { Prepared } from './prepare.ts';
import type { KeyFacts } from './privacy.ts';

/**
 * What computes a run: results of other backends and devices have other last bits, and so another
 * fingerprint.
 */
export interface Numerics {
  readonly backend: string;
  readonly fingerprint: string;
}

/**
 * What config.json says about a run besides its options. The backend is unknown until the first
 * worker is ready.
 */
interface Known extends Partial<Numerics> {
  readonly runId: string;
  readonly initialSha256: string | undefined;
}

export function configOf(
  options: Options,
  prepared: Prepared,
  { runId, initialSha256, backend, fingerprint }: Known,
): object {
  const { recipe, recipeFile, run, dataset, tokenizer, totalSteps } = prepared;
  const { set, pictureSize, target, columns, precision, learningRate } = prepared.options;
  const absolute = (path: string | undefined): string | undefined =>
    path === undefined ? undefined : resolve(path);
  // JSON leaves out what is undefined.
  return {
    ...options,
    recipe: recipeFile ?? recipe.name,
    data: absolute(options.data),
    keys: absolute(options.keys),
    tokenizer: absolute(tokenizer?.path),
    privacySecret: absolute(options.privacySecret),
    metricsToken: absolute(options.metricsToken),
    initFrom: options.initFrom && absoluteSource(options.initFrom),
    set,
    pictureSize,
    target,
    columns,
    precision,
    learningRate,
    batchSize: run.batchSize,
    shards: run.shardCount,
    steps: totalSteps,
    scheduleSteps: run.scheduleSteps,
    epochs: undefined,
    runDir: undefined,
    about: {
      lockstepVersion: version,
      runId,
      recipeHash: run.recipe.hash,
      given: run.recipe.given,
      bases: run.bases,
      privacy: run.privacy,
      privacyKey: prepared.key?.facts,
      rows: rowNames(recipe),
      data: toStored(prepared.understood),
      datasetSha256: dataset.sha256,
      fileMarks: dataset.fileMarks,
      initialSha256,
      backend,
      fingerprint,
    },
  };
}

const facts = [
  'runId',
  'recipeHash',
  'datasetSha256',
  'initialSha256',
  'backend',
  'fingerprint',
] as const;
export interface About extends Partial<Readonly<Record<(typeof facts)[number], string>>> {
  /**
   * What a recipe that is a function of the data was called with: the data's fields, and settings.
   */
  readonly given?: RecipeArguments;
  /** What the run understood of its data. */
  readonly data?: DataDecisions;
  /** The files of the run's frozen bases, and where they last were. */
  readonly bases?: RunBases;
  /** The `fileMarksOf` the run's data. */
  readonly fileMarks?: readonly string[];
  readonly privacy?: Privacy;
  readonly privacyKey?: KeyFacts;
}

const keyFactsSchema = z.object({ salt: z.string(), check: z.string() });

/** What a config.json says about the run that wrote it. Older and hand-written ones say less. */
export function aboutOf({ about }: ConfigFile): About {
  const values = (about ?? {}) as Readonly<Record<string, unknown>>;
  const given = givenSchema.safeParse(values['given']);
  const bases = runBasesSchema.safeParse(values['bases']);
  const fileMarks = z.array(z.string()).safeParse(values['fileMarks']);
  const [privacy, privacyKey] = [
    privacySchema.safeParse(values['privacy']),
    keyFactsSchema.safeParse(values['privacyKey']),
  ];
  return {
    ...Object.fromEntries(
      facts.flatMap((name) => (typeof values[name] === 'string' ? [[name, values[name]]] : [])),
    ),
    ...(given.success ? { given: given.data } : {}),
    data: fromStored(values),
    ...(bases.success ? { bases: bases.data } : {}),
    ...(fileMarks.success ? { fileMarks: fileMarks.data } : {}),
    ...(privacy.success && privacyKey.success
      ? { privacy: privacy.data, privacyKey: privacyKey.data }
      : {}),
  };
}

/**
 * Warns of another recipe, data or start than the config file's run had. No errors, since such a
 * file is also a template.
 */
export function changedSources(
  { path, file }: Base,
  { run, dataset, formerRecipe }: Prepared,
  initialSha256?: string,
): string[] {
  const about = aboutOf(file);
  const { recipeHash = run.recipe.hash, datasetSha256 = dataset.sha256 } = about;
  const changes = {
    recipe: ![run.recipe.hash, ...(formerRecipe.formerHashes ?? [])].includes(recipeHash),
    'data set': datasetSha256 !== dataset.sha256,
    base: Object.entries(about.bases ?? {}).some(
      ([name, { sha256 }]) => run.bases?.[name]?.sha256 !== sha256,
    ),
    'start (--init-from)': about.initialSha256 !== initialSha256,
  };
  return Object.entries(changes).flatMap(([what, hasChanged]) =>
    hasChanged
      ? [`The ${what} is not the one of the run that wrote ${path}, so the weights will differ.`]
      : [],
  );
}

/**
 * A warning if workers compute other last bits than in the run that wrote the config file, although
 * everything else is the same.
 */
export function changedNumerics(
  base: Base,
  options: Options,
  prepared: Prepared,
  now: Numerics & { readonly initialSha256?: string | undefined },
): string | undefined {
  const { backend, fingerprint } = aboutOf(base.file);
  if (fingerprint === undefined || fingerprint === now.fingerprint) return undefined;
  const original = fileOptions(base);
  const isRepeated = fixedOptions.every((name) => original[name] === options[name]);
  if (!isRepeated || changedSources(base, prepared, now.initialSha256).length > 0) return undefined;
  const cause =
    backend === now.backend
      ? `both use --backend ${backend}, on another device, library or version of Lockstep`
      : `it used --backend ${backend}, and this one uses ${now.backend}`;
  return `The weights will differ in their last bits from those of the run that wrote ${base.path}: ${cause}.`;
}
