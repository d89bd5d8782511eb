/** What a user asks for: a command line, the run or file that it starts from, and their options. */
import type { CommandLine } from '../options/command-line.ts';
import { type Options, optionNames } from '../options/option-table.ts';
import { resolveOptions } from '../options/resolve-options.ts';
import { namesSet } from '../options/settings.ts';
import { refuseWithAdvice } from './advice/refusals.ts';
import { findOrigin, type Origin } from './origin.ts';
import { type Provenance, settingKey } from './plan-values.ts';
import { checkUnchanged } from './run-code/run-code.ts';

export interface RunRequest {
  readonly commandLine: CommandLine;
  readonly origin: Origin;
  readonly options: Options;
}

export async function readRequest(commandLine: CommandLine): Promise<RunRequest> {
  const origin = await findOrigin(commandLine);
  try {
    const options = resolveOptions(commandLine, origin.base);
    if (origin.resumes !== undefined) await checkUnchanged(origin.base!, options.recipe);
    return { commandLine, origin, options };
  } catch (error) {
    return refuseWithAdvice(error, commandLine, origin);
  }
}

/**
 * Says who has given each option and setting that is not left to its default. `final`: the options
 * with those of the run that `--init-from` names.
 */
export function traceOptions(
  { commandLine, origin, options }: RunRequest,
  final: Options,
): Record<string, Provenance> {
  const inherited = optionNames.filter((name) => final[name] !== options[name]);
  const namesIn = (given: Partial<Record<keyof Options, unknown>> = {}): string[] => [
    // A file's steps give way to typed epochs.
    ...optionNames.filter((name) => given[name] !== undefined && options[name] !== undefined),
    ...namesSet(given as Partial<Options>)
      .filter((name) => namesSet(options).includes(name))
      .map(settingKey),
  ];
  const layers: readonly (readonly [readonly string[], Provenance])[] = [
    [namesIn(origin.base?.file), { origin: 'file', reason: origin.base?.path }],
    [namesIn(commandLine.typed), { origin: 'typed' }],
    [inherited, { origin: 'earlier run' }],
  ];
  return Object.fromEntries(
    layers.flatMap(([names, provenance]) => names.map((name) => [name, provenance])),
  );
}
