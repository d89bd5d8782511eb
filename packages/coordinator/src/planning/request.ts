/** What a user asks for: a command line, the run or file that it starts from, and their options. */
import type { CommandLine } from '../options/command-line.ts';
import { type Options, optionNames, optionTable } from '../options/option-table.ts';
import { steerableOptions, valueAfter } from '../options/changes.ts';
import { readEvents } from '../storage/run/line-files.ts';
import { fileChanges, resolveOptions } from '../options/resolve-options.ts';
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
    if (!(await hasGoneBack(commandLine, origin))) return { commandLine, origin, options };
    const choice = `The run has gone back to step ${origin.step} already, so it goes on from its newest checkpoint.`;
    return { commandLine, origin: { ...origin, step: undefined, choice }, options };
  } catch (error) {
    return refuseWithAdvice(error, commandLine, origin);
  }
}

/** Whether the run has carried out this `--step`, as when a scheduler restarts its job. */
async function hasGoneBack(
  { typed }: CommandLine,
  { resumes, base, step }: Origin,
): Promise<boolean> {
  if (resumes === undefined || step === undefined) return false;
  const isInForce = steerableOptions.every(
    (name) =>
      typed[name] === undefined ||
      optionTable[name].check(name, typed[name]) ===
        (valueAfter(fileChanges(base!), name, step + 1) ?? base!.file[name]),
  );
  for await (const entry of readEvents(resumes, 'went-back'))
    if (entry['step'] === step) return isInForce;
  return false;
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
