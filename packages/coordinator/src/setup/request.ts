/** What a user asks for: a command line, the run or file that it starts from, and their options. */
import type { CommandLine } from '../options/command-line.ts';
import type { Options } from '../options/option-table.ts';
import { resolveOptions } from '../options/resolve-options.ts';
import { findOrigin, type Origin } from './origin.ts';

export interface RunRequest {
  readonly commandLine: CommandLine;
  readonly origin: Origin;
  readonly options: Options;
}

export async function readRequest(commandLine: CommandLine): Promise<RunRequest> {
  const origin = await findOrigin(commandLine);
  return { commandLine, origin, options: resolveOptions(commandLine, origin.base) };
}
