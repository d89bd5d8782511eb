/** Names of checkpoints and of other files made after a step, and their order. Pure. */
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
