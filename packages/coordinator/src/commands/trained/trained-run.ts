/** Reads a run from its directory, which may still be training, and changes nothing there. */
import { existsSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import type { DatasetSpec } from '@lockstep/data/core';
import {
  backendChoices,
  choice,
  commandFor,
  type DeviceKind,
  filePath,
  LockstepError,
  listOf,
  type Logger,
  logLevels,
  msg,
  option,
  type OptionSyntax,
  text,
  type OptionTable,
  whole,
} from '@lockstep/shared';
import type { Checkpoint } from '../../storage/checkpoint/header.ts';
import { readChosenCheckpoint } from '../../storage/run/chosen-checkpoint.ts';
import { modelDescriptionName } from '../../storage/run/file-table.ts';
import { openFields, type OpenDataOptions } from '../../training/data/open-data.ts';
import type { Options } from '../../options/option-table.ts';
import { resolveOptions } from '../../options/resolve-options.ts';
import { readRunMetadata } from '../../planning/run-metadata.ts';
import { findOrigin } from '../../planning/origin.ts';
import { checkCheckpoint } from '../../planning/start/check-resume.ts';
import { resolveInitFrom } from '../../planning/initial-weights/source.ts';
import { planRun } from '../../planning/plan-run.ts';
import type { PreparedRun } from '../../planning/plan.ts';
import { missingRun } from '../find-runs.ts';
import { findModelFolder, type ModelRequest } from './model-alone.ts';

export interface TrainedRun {
  /** The run directory. */
  readonly path: string;
  readonly options: Options;
  readonly prepared: PreparedRun;
  readonly checkpoint: Checkpoint;
  /** The kind of device on which it began. */
  readonly deviceKind?: DeviceKind | undefined;
  /** The `fileMarksOf` its training files, as they were then. */
  readonly fileMarks?: readonly string[] | undefined;
}

export const trainedRunTable = {
  runDir: {
    defaultDescription: 'the newest in runs/ that has a checkpoint',
    describe: 'Run directory',
    check: filePath,
  },
  step: {
    defaultDescription: 'the best after --keep-best or a collapse, else the newest',
    describe: 'Step of the checkpoint to use',
    check: whole(0, 2 ** 31),
  },
  recipe: {
    describe: "The run's recipe file, if it has moved or is not trusted yet",
    check: filePath,
  },
} as const satisfies OptionTable;

/** The options of the commands that also take the folder of a model, without its run. */
export const modelTable = {
  runDir: { ...trainedRunTable.runDir, describe: "Run directory, or a copy of a run's model/" },
  base: {
    describe: 'For a copy of model/: where its frozen base is, unless that is from the hub',
    placeholder: '[NAME=]PATH ...',
    check: listOf(text),
  },
} as const satisfies OptionTable;

export const inferenceTable = {
  backend: {
    default: 'auto',
    defaultDescription: 'that of the run',
    describe: 'Compute backend',
    check: choice(backendChoices),
  },
  logLevel: {
    default: 'info',
    describe: 'Lowest level of log messages to print',
    check: choice(logLevels),
  },
} as const satisfies OptionTable;

/** The option of `predict` and `evaluate` for the tiles of a model that translates images. */
export const tileTable = {
  memoryMb: {
    defaultDescription: '128, or 1500 for a model whose tiles would have seams',
    describe:
      'Memory for the tensors of a translated image, in MB. Larger images are cut into tiles',
    check: whole(1, 1_000_000),
  },
} as const satisfies OptionTable;

export interface TrainedRunRequest extends ModelRequest {
  readonly runDir: string | undefined;
  /** How messages write options. By default, as flags. */
  readonly syntax?: OptionSyntax;
  /** Where the data of the run is now, if it has moved. */
  readonly data?: string | undefined;
  /** Whether the command reads the run's data, which must then be unchanged. */
  readonly readsData?: boolean;
  /** Whether the command does not even need the fields of the data, which is then not opened. */
  readonly ignoresData?: boolean;
}

export const withoutEvaluations = {
  evaluateEvery: undefined,
  qualityImages: undefined,
  keepBest: undefined,
};

export async function readTrainedRun(request: TrainedRunRequest, log: Logger): Promise<TrainedRun> {
  const { runDir, step, recipe, data, readsData = false, ignoresData = false } = request;
  const commandLine = { typed: { runDir, recipe, data }, resume: true, step };
  const origin = await findOrigin(commandLine, readsData ? ['recipe', 'data'] : ['recipe'], true);
  if (origin.resumes === undefined) throw await explainNoRun(runDir);
  if (request.base !== undefined)
    throw new LockstepError(
      'usage',
      msg`${option('base')} is for a copy of model/: a run knows where its base is. Drop it.`,
    );
  if (origin.choice !== undefined) log.info(origin.choice);
  const path = resolve(origin.resumes);
  const options = resolveOptions(commandLine, origin.base);
  const flagsFor = (other: number): string => option({ step: other }).print(request.syntax);
  const chosen = await readChosenCheckpoint(path, { step: step ?? 'best', flagsFor }, log);
  if (chosen === undefined)
    throw new LockstepError(
      'resume-invalid',
      `${join(path, 'checkpoints')} has no checkpoint yet: let the run train until it has one.`,
    );
  const { checkpoint, path: from } = chosen;
  const open = readsData
    ? undefined
    : ({ request }: OpenDataOptions) =>
        openFields(ignoresData ? undefined : request, checkpoint.datasetSha256);
  const context = {
    devices: 'cpu',
    stored: readRunMetadata(origin.base!.file),
    source: await resolveInitFrom(options, origin.base, log),
    open,
    log,
  } as const;
  const prepared = await planRun({ ...options, ...withoutEvaluations }, context);
  await prepared.dataset.close();
  checkCheckpoint(checkpoint, from, prepared);
  const { deviceKind, fileMarks } = context.stored;
  return { path, options, prepared, checkpoint, deviceKind, fileMarks };
}

/** The error for a path without a run, which may hold a model. */
async function explainNoRun(path: string | undefined): Promise<LockstepError> {
  if (path === undefined) return missingRun(path);
  if ((await findModelFolder(path)) !== undefined)
    return new LockstepError(
      'usage',
      `${path} holds a model without its run, which is enough only for samples and predictions. Give the directory of the run.`,
    );
  const names = await readdir(path).catch(() => []);
  if (!['', ...names].some((name) => existsSync(join(path, name, 'weights.bin'))))
    return missingRun(path);
  return new LockstepError(
    'usage',
    `${path} holds networks, but no ${modelDescriptionName}. Give the whole model/ of a run, or the run's directory. If that file is missing there too, write the folder again: ${commandFor('coordinator')} export RUN --format lockstep --to DIR`,
  );
}

/** The spec of a run's data, without reading a checkpoint. Undefined if there is none. */
export async function readDataSpec(request: TrainedRunRequest): Promise<DatasetSpec | undefined> {
  const { runDir, recipe } = request;
  const { base } = await findOrigin({ typed: { runDir, recipe }, resume: true }, [], true);
  return base && readRunMetadata(base.file).data?.spec;
}
