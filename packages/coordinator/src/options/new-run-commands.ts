/** Commands for advice, which start a new run with the options of a stored one and further flags. */
import { join } from 'node:path';
import { commandFor, shellWord } from '@lockstep/shared';
import { stepName } from './step-name.ts';

/** The command that starts where the run in `directory` started. */
export function repeatCommand(directory: string, flags: string): string {
  return `${commandFor('coordinator')} --config ${shellWord(join(directory, 'config.json'))} ${flags}`;
}

/** The command that starts from the run's checkpoint of `step`, or else from its newest. */
export function continueCommand(
  directory: string,
  step: number | undefined,
  flags: string,
): string {
  return repeatCommand(directory, `${initFromFlag(directory, step)} --init-optimizer ${flags}`);
}

export function initFromFlag(directory: string, step: number | undefined): string {
  const path = step === undefined ? directory : join(directory, 'checkpoints', stepName(step));
  return `--init-from ${shellWord(path)}`;
}
