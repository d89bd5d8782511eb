/** Finds the options that change during a run, from its file, its checkpoint and its flags. Pure. */
import { checkOptionValues } from '@lockstep/shared';
import { steerableOptions, type Steering, steerRun, withoutChanges } from '../options/changes.ts';
import { optionTable } from '../options/option-table.ts';
import { fileChanges, fileOptions } from '../options/resolve-options.ts';
import type { Header } from '../storage/checkpoint/header.ts';
import type { RunRequest } from './request.ts';

export function planChanges(
  { commandLine, origin: { base, resumes, step }, options }: RunRequest,
  checkpoint: Pick<Header, 'cursor' | 'roundsIntoStep' | 'changes'> | undefined,
): Steering {
  if (base === undefined) return { changes: [], made: [], warnings: [] };
  const { learningRate, onNonfinite } = commandLine.typed;
  const typed = checkOptionValues(optionTable, { learningRate, onNonfinite });
  const stored = fileChanges(base);
  if (resumes !== undefined)
    return steerRun({
      first: options,
      typed,
      stored,
      step: checkpoint?.cursor.step ?? 0,
      isWithinStep: (checkpoint?.roundsIntoStep ?? 0) > 0,
      trained: checkpoint?.changes ?? [],
      goesBack: step !== undefined,
    });
  // A flag that overrides the file of --config holds for the whole run.
  const overridden = steerableOptions.filter(
    (name) => typed[name] !== undefined && typed[name] !== fileOptions(base)[name],
  );
  const changes = overridden.reduce((others, name) => withoutChanges(others, name), stored);
  return { changes, made: [], warnings: [] };
}
