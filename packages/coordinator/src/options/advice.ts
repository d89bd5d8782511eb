/**
 * Advice is a change to the user's own command line. `planning/advice/` tries it before it is printed.
 * Pure.
 */
import { commandFor, flagOf, shellWord } from '@lockstep/shared';
import type { CommandLine } from './command-line.ts';
import type { Options } from './option-table.ts';

type Flags = Partial<
  Options & Pick<CommandLine, 'resume' | 'step' | 'attempt' | 'config' | 'dryRun'>
>;

export interface Advice {
  /** Options to add. They replace those of the same name. */
  readonly add: Flags;
  readonly remove?: readonly (keyof Flags)[];
}

function flagsOf({ config, resume, step, attempt, dryRun, typed }: CommandLine): Flags {
  return {
    config,
    ...(resume && { resume }),
    step,
    attempt,
    ...(dryRun && { dryRun }),
    ...(typed as Flags),
  };
}

export function applyAdvice(commandLine: CommandLine, { add, remove = [] }: Advice): CommandLine {
  const kept = Object.entries(flagsOf(commandLine)).filter(
    ([name]) => !remove.includes(name as keyof Flags),
  );
  const {
    config,
    resume = false,
    step,
    attempt,
    dryRun = false,
    ...typed
  }: Flags = { ...Object.fromEntries(kept), ...add };
  return { config, resume, step, attempt, dryRun, typed };
}

/** Writes options as they are typed in a shell: '--batch-size 64 --spawn'. */
export function formatFlags(flags: Flags): string {
  const words = Object.entries(flags).flatMap(([name, value]) => {
    if (value === undefined) return [];
    const flag = flagOf(name);
    if (value === true) return [flag];
    const values = [value].flat().map((each) => shellWord(String(each)));
    // As a word of its own, such a value would not be read as that of the flag.
    const isAttached = value === false || (typeof value === 'string' && value.startsWith('-'));
    return isAttached ? [`${flag}=${values[0]}`] : [flag, ...values];
  });
  return words.join(' ');
}

/** Writes options as the arguments of a process. Those that are undefined are left out. */
export function toArguments(
  values: Readonly<Record<string, string | number | undefined>>,
): string[] {
  return Object.entries(values).flatMap(([name, value]) =>
    value === undefined ? [] : [flagOf(name), String(value)],
  );
}

export function formatCommand(commandLine: CommandLine): string {
  return `${commandFor('coordinator')} ${formatFlags(flagsOf(commandLine))}`;
}
