/**
 * Decides what `--resume` does: where it starts, what it records, and what it sets aside. Only
 * reading a checkpoint shows whether it is usable, so `listStarts` names the candidates, and
 * `decideResume` gets the first that could be read. `carry-out.ts` changes the files. Pure.
 */
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { LockstepError } from '@lockstep/shared';
import {
  type OptionChange,
  type Steered,
  type Steering,
  steerRun,
  valuesAfter,
} from '../../options/changes.ts';
import { compareNames, findNameOfStep, missingStep, stepName, stepOf } from '../checkpoint/name.ts';
import {
  checkMayRollBack,
  checkOwnFolders,
  findUnmirroredRollbacks,
  type MirrorRequest,
} from './descent.ts';
import type { Rollback, RunRecord } from './record.ts';
import type { BucketState, DirectoryState } from './state.ts';

export interface ResumeRequest {
  /** The values of `--step` and `--attempt`. */
  readonly step: number | undefined;
  readonly attempt: number;
  readonly totalSteps: number;
  /** As in `Resumption`. */
  readonly scheduleSteps?: number | undefined;
  /** The steps between evaluations: 0 for only at the end, and undefined for none. */
  readonly evaluateEvery: number | undefined;
  /** The values with which the run began. */
  readonly first: Steered;
  readonly typed: Steered;
  readonly mirror?: MirrorRequest | undefined;
}

export interface Holdings {
  readonly directory: DirectoryState;
  /** Undefined without a mirror, and for an empty one. */
  readonly bucket?: BucketState | undefined;
}

export interface Start {
  readonly name: string;
  readonly place: keyof Holdings;
}

export interface ResumeDecision {
  /** Undefined for a run without a checkpoint, which starts at its beginning. */
  readonly start: Start | undefined;
  readonly steering: Steering;
  readonly record: RunRecord;
  /** The rollback that this command makes, which is the last of the record. */
  readonly rollback: Rollback | undefined;
  /** The checkpoint after which the bucket holds steps that the run has given up, if it may. */
  readonly bucketEndsAt: string | undefined;
}

/** The checkpoints to start from, the best first. Throws `resume-invalid` or `run-exists`. */
export function listStarts(holdings: Holdings, request: ResumeRequest): Start[] {
  const { directory } = holdings;
  const starts = listCheckpoints(holdings);
  if (!asksToGoBack(directory, request)) return starts;
  const names = [...new Set(starts.map(({ name }) => name))];
  const wanted = findNameOfStep(names, request.step!);
  if (wanted === undefined)
    throw missingStep(join(directory.path, 'checkpoints'), names, request.step!);
  return starts.filter(({ name }) => name === wanted);
}

/** `trained`: the changes in the checkpoint of `start`. Throws `resume-invalid` or `run-exists`. */
export function decideResume(
  holdings: Holdings,
  request: ResumeRequest,
  start: Start | undefined,
  trained: readonly OptionChange[],
): ResumeDecision {
  const { directory, bucket } = holdings;
  const { totalSteps, first, typed, mirror } = request;
  const step = stepOf(start?.name);
  if (isPast(start?.name, totalSteps))
    throw new LockstepError(
      'resume-invalid',
      `${join(directory.path, 'checkpoints', start!.name)} cannot be resumed: it is already past step ${totalSteps}; give a larger total with --steps or --epochs.`,
    );
  const goesBack = asksToGoBack(directory, request);
  const isRepeat = request.step !== undefined && !goesBack;
  const { changes, made, warnings } = steerRun({
    first,
    typed: isRepeat ? {} : typed,
    stored: directory.changes,
    step,
    isWithinStep: isPast(start?.name, step),
    trained,
    goesBack,
    scheduleSteps: request.scheduleSteps,
  });
  const rollback = start && planRollback(holdings, request, start.name, made.length > 0);
  checkOwnFolders(directory.path, directory.linkedFolders, rollback?.setAside !== undefined);
  if (goesBack && rollback?.setAside !== undefined && bucket && mirror)
    checkMayRollBack(directory.path, mirror);
  const added = rollback === undefined ? [] : [rollback];
  const unmirrored = bucket && [
    ...findUnmirroredRollbacks(directory, bucket),
    ...added.map(({ to }) => to),
  ];
  return {
    start,
    steering: {
      changes,
      made,
      warnings: isRepeat ? [describeRepeat(directory, request, step), ...warnings] : warnings,
    },
    record: {
      changes,
      formerEnds: listFormerEnds(directory, request, step, goesBack),
      rollbacks: [...directory.rollbacks.map((each) => noteLength(each, request)), ...added],
    },
    rollback,
    bucketEndsAt: unmirrored?.toSorted(compareNames)[0],
  };
}

const isPast = (name: string | undefined, step: number): boolean =>
  name !== undefined && compareNames(name, stepName(step)) > 0;

/** The checkpoints that the run has not given up, newest first, and each on disk before its copy. */
function listCheckpoints({ directory, bucket }: Holdings): Start[] {
  const unmirrored = bucket === undefined ? [] : findUnmirroredRollbacks(directory, bucket);
  const mirrored = (bucket?.checkpoints ?? []).filter((name) =>
    unmirrored.every((to) => compareNames(name, to) <= 0),
  );
  return [
    ...directory.checkpoints.map((name): Start => ({ name, place: 'directory' })),
    ...mirrored.map((name): Start => ({ name, place: 'bucket' })),
  ].toSorted((one, other) => compareNames(other.name, one.name));
}

/**
 * Whether a request has a `--step` that the run has not carried out yet. Another length alone makes
 * no new request, unless the run is past it: going back would only compute the same steps again.
 */
function asksToGoBack(
  { rollbacks, formerRollbacks, checkpoints, changes }: DirectoryState,
  request: ResumeRequest,
): boolean {
  const { step, attempt, totalSteps, first, typed } = request;
  if (step === undefined) return false;
  const canGoOn = !isPast(checkpoints[0], totalSteps);
  const isRecorded = rollbacks.some(
    (each) => wasAskedBy(each, request) && (canGoOn || each.asked!.steps.includes(totalSteps)),
  );
  // The event of a rollback has only the step, so its request is known by its effect.
  const inForce = { ...first, ...valuesAfter(rollbacks[0]?.from.changes ?? changes, step + 1) };
  const isFormer =
    attempt === 1 &&
    canGoOn &&
    formerRollbacks.some((each) => each.step === step) &&
    isDeepStrictEqual({ ...inForce, ...typed }, inForce);
  return !isRecorded && !isFormer;
}

const wasAskedBy = ({ to, asked }: Rollback, { step, attempt, typed }: ResumeRequest): boolean =>
  stepOf(to) === step && asked?.attempt === attempt && isDeepStrictEqual(asked.options, typed);

/** Notes the length of a repeated request, so that it is still known once the run is past it. */
function noteLength(rollback: Rollback, request: ResumeRequest): Rollback {
  if (!wasAskedBy(rollback, request)) return rollback;
  const steps = [...new Set([...rollback.asked!.steps, request.totalSteps])];
  return { ...rollback, asked: { ...rollback.asked!, steps } };
}

function describeRepeat(
  { rollbacks }: DirectoryState,
  { step }: ResumeRequest,
  from: number,
): string {
  const attempts = rollbacks
    .filter(({ to }) => stepOf(to) === step)
    .map(({ asked }) => asked?.attempt ?? 1);
  return `The run has carried out this --step ${step} already, so it goes on from step ${from}: a restarted job must not lose its progress. To go back once more, give --attempt ${Math.max(1, ...attempts) + 1}.`;
}

/**
 * A run also goes back unasked if it cannot use its last checkpoints, and has results of their
 * steps, or will now compute other ones. Those files are set aside in the same way.
 */
function planRollback(
  holdings: Holdings,
  request: ResumeRequest,
  to: string,
  changesOptions: boolean,
): Rollback | undefined {
  const { directory } = holdings;
  const { attempt, totalSteps: steps, typed: options } = request;
  const { summaryStep = 0, rollbacks, changes } = directory;
  const newest = listCheckpoints(holdings)[0]!.name;
  const isAsked = asksToGoBack(directory, request);
  const hasLaterResults = summaryStep > stepOf(to);
  const leavesNewest = newest !== to && (changesOptions || isPast(newest, steps));
  if (!isAsked && !hasLaterResults && !leavesNewest) return undefined;
  const setAside = `${rollbacks.length + 1}-${stepName(Math.max(stepOf(newest), summaryStep))}`;
  return {
    to,
    ...(isAsked && { asked: { attempt, steps: [steps], options } }),
    from: { newest, changes: [...changes] },
    ...((newest !== to || hasLaterResults) && { setAside }),
  };
}

function listFormerEnds(
  { formerEnds, steps }: DirectoryState,
  { evaluateEvery, totalSteps }: ResumeRequest,
  step: number,
  goesBack: boolean,
): number[] {
  const kept = formerEnds.filter((end) => !goesBack || end <= step);
  const isOffInterval =
    evaluateEvery !== undefined && (evaluateEvery === 0 || step % evaluateEvery > 0);
  const passesEnd = step === steps && step < totalSteps && !kept.includes(step);
  return passesEnd && isOffInterval ? [...kept, step] : kept;
}
