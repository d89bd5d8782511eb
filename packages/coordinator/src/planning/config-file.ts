/**
 * config.json: every option as it was resolved, so that --config gives the same run, and `about`:
 * what the run was made with. Pure.
 */
import { translationRowNames } from '@lockstep/outputs/core';
import { resolve } from 'node:path';
import { toStored } from '@lockstep/data/core';
import { type DeviceKind, rowNames, settlePrecision, version } from '@lockstep/shared';
import { isSameRecipeAs } from '../migrate/index.ts';
import { fixedOptions, type Options } from '../options/option-table.ts';
import { type Base, type ConfigFile, fileOptions } from '../options/resolve-options.ts';
import type { RunRecord } from '../storage/lifecycle/record.ts';
import type { PreparedRun, RunPlan } from './plan.ts';
import type { RunRequest } from './request.ts';
import { readRunMetadata } from './run-metadata.ts';

/**
 * The backend that computes a run. Results of other backends and devices have other last bits, and
 * so another fingerprint.
 */
export interface Numerics {
  readonly backend: string;
  readonly deviceKind: DeviceKind;
  readonly fingerprint: string;
}

/**
 * The metadata of a run that is no part of its plan. The backend is unknown until the first worker
 * is ready.
 */
interface RunIdentity extends Partial<Numerics>, Partial<RunRecord> {
  readonly runId: string;
  readonly initialSha256: string | undefined;
}

const unlessEmpty = <T>(list?: readonly T[]): readonly T[] | undefined =>
  list?.length === 0 ? undefined : list;

export function buildConfigFile(
  options: Options,
  { plan, recipe, dataset, tokenizer, key }: PreparedRun,
  { runId, initialSha256, changes, formerEnds, rollbacks, ...numerics }: RunIdentity,
): ConfigFile {
  const { backend, deviceKind, fingerprint } = numerics;
  const { precision, values } = withPrecisionOf(plan, backend);
  const { recipeFile, run, totalSteps } = plan;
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
    ...plan.resolvedFlags,
    validation: plan.validation?.share ?? options.validation,
    precision,
    batchSize: run.batchSize,
    shards: run.shardCount,
    steps: totalSteps,
    scheduleSteps: run.scheduleSteps,
    qualityImages: plan.qualityImages === 0 ? options.qualityImages : plan.qualityImages,
    plannedSteps: options.plannedSteps === totalSteps ? undefined : options.plannedSteps,
    // It is among the changes, after step 0.
    learningRateFactor: undefined,
    epochs: undefined,
    runDir: undefined,
    changes: unlessEmpty(changes),
    about: {
      lockstepVersion: version,
      runId,
      plan: values,
      recipeHash: run.recipe.hash,
      given: run.recipe.given,
      bestMetric: plan.validation?.metric,
      bases: run.bases,
      privacy: run.privacy,
      privacyKey: key?.facts,
      hasNoEpsilon: plan.hasNoEpsilon,
      rows: rowNames(recipe) ?? translationRowNames({ recipe, dataRequest: plan.request }),
      data: toStored(plan.dataDecisions),
      datasetSha256: dataset.sha256,
      fileMarks: dataset.fileMarks,
      initialSha256,
      backend,
      deviceKind,
      fingerprint,
      formerEnds: unlessEmpty(formerEnds),
      rollbacks: unlessEmpty(rollbacks),
    },
  };
}

/** A precision that depends on the backend is stored only once that is known. */
function withPrecisionOf(
  { run, resolvedFlags, values }: RunPlan,
  backend: string | undefined,
): Pick<Options, 'precision'> & Pick<RunPlan, 'values'> {
  if (run.precisionOnCuda === undefined) return { precision: resolvedFlags.precision, values };
  if (backend === undefined) return { precision: undefined, values };
  const { precision } = settlePrecision(run, backend);
  return { precision, values: { ...values, precision: { value: precision!, origin: 'default' } } };
}

/**
 * Warns of another recipe, data or start than the config file's run had. No errors, since such a
 * file is also a template.
 */
export function changedSources(
  { path, file }: Base,
  { plan: { run }, dataset, code }: PreparedRun,
  initialSha256?: string,
): string[] {
  const about = readRunMetadata(file);
  const { datasetSha256 = dataset.sha256 } = about;
  const changes = {
    recipe: !isSameRecipeAs(about, run.recipe, code),
    'data set': datasetSha256 !== dataset.sha256,
    base: Object.entries(about.bases ?? {}).some(
      ([name, { sha256 }]) => run.bases?.[name]?.sha256 !== sha256,
    ),
    'start (--init-from)': about.initialSha256 !== initialSha256,
    'privacy noise':
      about.privacy !== undefined && about.privacy.noiseMultiplier !== run.privacy?.noiseMultiplier,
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
  planned: Omit<RunRequest, 'commandLine'> & PreparedRun,
  now: Omit<Numerics, 'deviceKind'>,
  initialSha256: string | undefined,
): string | undefined {
  const { origin, options } = planned;
  const { base } = origin;
  if (base === undefined) return undefined;
  const { backend, fingerprint } = readRunMetadata(base.file);
  if (fingerprint === undefined || fingerprint === now.fingerprint) return undefined;
  const original = { ...fileOptions(base), plannedSteps: options.plannedSteps };
  const isRepeated = fixedOptions.every((name) => original[name] === options[name]);
  if (!isRepeated || changedSources(base, planned, initialSha256).length > 0) return undefined;
  const cause =
    backend === now.backend
      ? `both use --backend ${backend}, on another device, library or version of Lockstep`
      : `it used --backend ${backend}, and this one uses ${now.backend}`;
  return `The weights will differ in their last bits from those of the run that wrote ${base.path}: ${cause}.`;
}
