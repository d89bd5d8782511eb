/** Advice to start a new run with the options of a stored one. */
import { existsSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { Advice } from '../../options/advice.ts';
import type { CommandLine } from '../../options/command-line.ts';
import { optionNames } from '../../options/option-table.ts';
import type { Base } from '../../options/resolve-options.ts';
import { stepName } from '../../options/step-name.ts';

/**
 * Repeats the run of `base` with further options. What was typed stays, unless the file says the
 * same. A typed directory or mirror is taken, so the new run gets one beside it.
 */
export function repeatRun(
  { typed }: CommandLine,
  { path, file }: Base,
  add: Advice['add'],
): Advice {
  const suffix = findFreeSuffix(dirname(path));
  const { runDir, mirrorTo } = typed;
  return {
    remove: [
      'resume',
      'step',
      'attempt',
      ...optionNames.filter((name) => isDeepStrictEqual(typed[name], file[name])),
    ],
    add: {
      config: path,
      ...(runDir !== undefined && { runDir: `${resolve(dirname(path))}${suffix}` }),
      ...(typeof mirrorTo === 'string' &&
        mirrorTo !== 'none' && { mirrorTo: `${mirrorTo.replace(/\/$/, '')}${suffix}` }),
      ...add,
    },
  };
}

/** The value of `--init-from` for the checkpoint of `step` in a run, or else for its newest. */
export function weightsPath(directory: string, step: number | undefined): string {
  return step === undefined ? directory : join(directory, 'checkpoints', stepName(step));
}

/** The first of '-2', '-3' and so on that makes the name of a directory a new one. */
export function findFreeSuffix(directory: string): string {
  let number = 2;
  while (existsSync(`${resolve(directory)}-${number}`)) number += 1;
  return `-${number}`;
}
