/** What a new run takes over of the changes that the run of `--config` went through. */
import { basename } from 'node:path';
import { checkOptionValues } from '@lockstep/shared';
import {
  changesToRepeat,
  type OptionChange,
  pickSteered,
  steerableOptions,
  type Steered,
  valuesAfter,
  withoutChanges,
} from '../../options/changes.ts';
import { optionTable } from '../../options/option-table.ts';
import { fileChanges, fileOptions, resolveOptions } from '../../options/resolve-options.ts';
import { parseCheckpointName } from '../../storage/checkpoint/name.ts';
import { chooseCheckpoint } from '../../storage/run/chosen-checkpoint.ts';
import { wishOfInitFrom } from '../initial-weights/read.ts';
import { parseRecord, type RunRecord } from '../../storage/lifecycle/record.ts';
import { readEarlierRun } from '../fine-tuning/earlier-run.ts';
import type { InitSource } from '../initial-weights/source.ts';
import type { RunPlan } from '../plan.ts';
import type { RunRequest } from '../request.ts';
import { readRunMetadata } from '../run-metadata.ts';

/** The typed values of the options that can change during a run. */
export function typedChanges({ commandLine: { typed } }: RunRequest): Steered {
  const flags = Object.fromEntries(steerableOptions.map((name) => [name, typed[name]]));
  return pickSteered(checkOptionValues(optionTable, flags));
}

/**
 * The length of the schedules that span a run, as it is `atEnd`. They follow a resume that makes the run
 * `longer`, but not a private run's: after a crash, its steps would be repeated at another rate with the
 * same noise.
 */
export function planScheduleSteps(
  { scheduleSteps, totalSteps, run }: Pick<RunPlan, 'scheduleSteps' | 'totalSteps' | 'run'>,
  { base, resumes }: RunRequest['origin'],
): { readonly atEnd: number | undefined; readonly longer?: number } {
  if (scheduleSteps === undefined || base === undefined) return { atEnd: scheduleSteps };
  const stored = valuesAfter(fileChanges(base), Infinity).scheduleSteps ?? scheduleSteps;
  const isLonger = totalSteps > Math.max(stored, Number(base.file.steps));
  return resumes !== undefined && isLonger && run.privacy === undefined
    ? { atEnd: totalSteps, longer: totalSteps }
    : { atEnd: Math.max(stored, scheduleSteps) };
}

/** The record with which a new run begins. A repeat makes its changes and evaluations at the same steps. */
export function planRecord(request: RunRequest): RunRecord {
  const {
    origin: { base },
    options: { learningRateFactor, steps, scheduleSteps },
  } = request;
  const first: OptionChange[] =
    learningRateFactor === undefined ? [] : [{ afterStep: 0, learningRateFactor }];
  if (base === undefined) return { changes: first, formerEnds: [], rollbacks: [] };
  // A flag that overrides the file of --config holds for the whole run.
  const typed = typedChanges(request);
  const overridden = steerableOptions.filter((name) => typed[name] !== fileOptions(base)[name]);
  const repeated = changesToRepeat(fileChanges(base), { scheduleSteps });
  return {
    changes: [...first, ...withoutChanges(repeated, pickSteered(typed, overridden))],
    formerEnds: steps === base.file.steps ? parseRecord(base).formerEnds : [],
    rollbacks: [],
  };
}

/**
 * If `--config` and `--init-from` name the same run, the new one continues it instead of repeating
 * it. It counts its steps from 0, so it begins with the options in force at that checkpoint.
 */
export async function withOptionsInForce(
  request: RunRequest,
  source: InitSource | undefined,
): Promise<RunRequest> {
  const { commandLine, origin } = request;
  if (source?.kind !== 'run' || origin.base === undefined || origin.resumes !== undefined)
    return request;
  const { file } = origin.base;
  const earlier = await readEarlierRun(source);
  if (earlier === undefined || earlier.about.runId !== readRunMetadata(file).runId) return request;
  const wish = wishOfInitFrom(request.options.initOptimizer);
  const position =
    parseCheckpointName(basename(source.nameOrPath)) ??
    parseCheckpointName((await chooseCheckpoint(source.directory, wish))?.name ?? '');
  const { plannedSteps: _, scheduleSteps: _first, ...others } = file;
  const inForce = {
    ...others,
    ...pickSteered(valuesAfter(fileChanges(earlier.base), position?.step ?? 0)),
    changes: [],
    about: { ...(file.about as object), formerEnds: [] },
  };
  const base = { ...origin.base, file: inForce };
  const { learningRate, learningRateFactor, onNonfinite, plannedSteps } = resolveOptions(
    commandLine,
    base,
  );
  const options = {
    ...request.options,
    learningRate,
    learningRateFactor,
    onNonfinite,
    plannedSteps,
    scheduleSteps: undefined,
  };
  return { commandLine, origin: { ...origin, base }, options };
}
