/**
 * Keeps losses.jsonl right when the steps of a loan are computed again. Usually they have the same
 * losses, and the file stays as it is: a coordinator that wakes up after another has taken over its
 * run loses its loan too, and must not cut the other's file.
 */
import { isDeepStrictEqual } from 'node:util';
import type { LossLine } from '../storage/run/line-files.ts';
import type { RunDirectory } from '../storage/run/run-directory.ts';

export function createLossLines(directory: Pick<RunDirectory, 'appendLoss' | 'removeLossesAfter'>) {
  /** Lines from replicas that have not been compared yet, by step. */
  const unconfirmed = new Map<number, LossLine>();
  let writtenStep = 0;
  let completedStep = 0;

  function retractAfter(step: number): void {
    if (step >= writtenStep) return;
    directory.removeLossesAfter(step);
    writtenStep = step;
  }

  return {
    /** Removes the lines of later steps, which came from a wrong replica. */
    retractAfter,
    /** Writes a step's line, unless the file has it already. Returns whether it is new. */
    add(line: LossLine, isLent: boolean): boolean {
      const { step } = line;
      completedStep = step;
      if (step <= writtenStep && !isDeepStrictEqual(line, unconfirmed.get(step)))
        retractAfter(step - 1);
      if (isLent) unconfirmed.set(step, line);
      else unconfirmed.delete(step);
      if (step <= writtenStep) return false;
      directory.appendLoss(line);
      writtenStep = step;
      return true;
    },
    /** The model has come back, so the steps so far are not computed again. */
    confirm(): void {
      for (const step of unconfirmed.keys()) if (step <= completedStep) unconfirmed.delete(step);
    },
  };
}
