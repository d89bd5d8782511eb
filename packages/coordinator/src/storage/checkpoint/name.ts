/** Names of checkpoints and of other files made after a step, and their order. Pure. */
import { LockstepError, msg, option } from '@lockstep/shared';
import { stepName } from '../../options/step-name.ts';

export { stepName };

/** How far a run was when something was saved. */
export interface Position {
  readonly step: number;
  /** How many rounds of the next step were committed already. */
  readonly roundsIntoStep: number;
}

/** The name of a checkpoint's directory: `step-000500`, or `step-000500-round-1` inside a step. */
export function checkpointName({ step, roundsIntoStep }: Position): string {
  return roundsIntoStep === 0 ? stepName(step) : `${stepName(step)}-round-${roundsIntoStep}`;
}

/** The position in a checkpoint's name; undefined for any other name. */
export function parseCheckpointName(name: string): Position | undefined {
  const match = /^step-(\d{6,15})(?:-round-(\d{1,9}))?$/.exec(name);
  if (match === null) return undefined;
  const position = { step: Number(match[1]), roundsIntoStep: Number(match[2] ?? 0) };
  return checkpointName(position) === name ? position : undefined;
}

/** Sorts positions from old to new. */
export function comparePositions(a: Position, b: Position): number {
  return a.step - b.step || a.roundsIntoStep - b.roundsIntoStep;
}

/**
 * The newest step up to `last` after which one of these checkpoints was written, if there is one.
 */
export function newestStepUpTo(names: readonly string[], last: number): number | undefined {
  const steps = names.flatMap((name) => {
    const position = parseCheckpointName(name);
    return position?.roundsIntoStep === 0 && position.step <= last ? [position.step] : [];
  });
  return steps.length === 0 ? undefined : steps.reduce((newest, step) => Math.max(newest, step));
}

/** Sorts the names of checkpoints from old to new. */
export function compareNames(one: string, other: string): number {
  return comparePositions(parseCheckpointName(one)!, parseCheckpointName(other)!);
}

/** The completed steps of the checkpoint with this name; 0 without one. */
export function stepOf(name: string | undefined): number {
  return name === undefined ? 0 : parseCheckpointName(name)!.step;
}

/** The checkpoint that `--step` means: the one at the end of that step, or else the first within the next. */
export function findNameOfStep(names: readonly string[], step: number): string | undefined {
  return names.toSorted(compareNames).find((name) => stepOf(name) === step);
}

/** The refusal of a `--step` that no checkpoint in `directory` has. */
export function missingStep(
  directory: string,
  names: readonly string[],
  step: number,
): LockstepError {
  const found =
    names.length === 0
      ? 'has no checkpoint'
      : `has these checkpoints: ${names.toSorted(compareNames).join(', ')}`;
  const sentence = msg`There is no checkpoint of step ${step}: ${directory} ${found}. ${option('keep')} and ${option('keepOlder')} say how many are kept.`;
  return new LockstepError('resume-invalid', sentence);
}

/** An empty file of this name in a checkpoint keeps it from being pruned. */
export const keepFileName = 'keep';
