/** Describes an option table to yargs, which lays out the text of --help. */
import { createParser } from './create-parser.ts';
import { withManualPages } from './manual.ts';
import type { OptionSpec, OptionTable } from './option-table.ts';
import { flagOf } from './user-message.ts';

export interface ProgramUsage {
  readonly name: string;
  /** Arguments in the first line of --help. Default: '[OPTIONS]'. */
  readonly synopsis?: string;
  /** The option that plain arguments stand for, such as `runDir`. Default: they are refused. */
  readonly positional?: string;
  readonly purpose: string;
  /** The program's commands, and what each does. */
  readonly commands?: Readonly<Record<string, string>>;
  readonly groups?: readonly HelpGroup[];
  /** Example command lines, and what each does. */
  readonly examples: readonly (readonly [string, string])[];
}

export interface HelpGroup<Name extends string = string> {
  readonly title: string;
  /** Options that --help shows. */
  readonly common: readonly Name[];
  /** Options that only --help all shows. */
  readonly others?: readonly Name[];
}

interface HelpRequest {
  readonly showsAll: boolean;
  /** Width of the terminal. Undefined if the output is no terminal. */
  readonly columns: number | undefined;
}

type Row = readonly [label: string, text: string];

const leastColumns = 80;
const mostColumns = 120;
/**
 * Most characters of a flag with its placeholder. A longer placeholder, such as a list of choices,
 * stands above the description.
 */
const longestLabel = 22;

export async function helpText(
  table: OptionTable,
  usage: ProgramUsage,
  { showsAll, columns = 0 }: HelpRequest,
): Promise<string> {
  const { name, synopsis = '[OPTIONS]', purpose, commands = {}, examples } = usage;
  // yargs breaks a word that is longer than a line, and a broken path cannot be copied.
  const width = Math.max(
    leastColumns,
    Math.min(columns, mostColumns),
    ...purpose.split(/\s/).map((word) => word.length),
  );
  const parser = (await createParser([]))
    .scriptName('')
    .wrap(width)
    .usage(`Usage: ${name} ${synopsis}\n\n${purpose}`);
  for (const [command, description] of Object.entries(commands))
    parser.command(command, description);
  const sections = sectionsOf(table, usage, showsAll);
  const labelWidth = Math.max(
    ...sections.flatMap(({ rows }) => rows.map(([label]) => label.length)),
  );
  for (const { title, rows } of sections) {
    for (const [label, text] of rows) {
      // yargs has no placeholders, so they are part of the key. Keys of one length give all groups
      // the same columns.
      const key = label.padEnd(labelWidth).slice('--'.length);
      parser.describe(key, text).group(key, `${title}:`);
    }
  }
  // With its description beside it, a command would be wrapped at half the width.
  for (const [command, effect] of examples) parser.example(`# ${effect}\n${command}\n`, '');
  return withManualPages(await parser.getHelp());
}

function sectionsOf(
  table: OptionTable,
  usage: ProgramUsage,
  showsAll: boolean,
): { title: string; rows: readonly Row[] }[] {
  const visible = Object.keys(table).filter((option) => table[option]!.isHidden !== true);
  const groups = usage.groups ?? [{ title: 'Options', common: visible }];
  const shown = groups.map(({ title, common, others = [] }) => ({
    title,
    rows: (showsAll ? [...common, ...others] : common).map((option) =>
      rowOf(option, table[option]!),
    ),
  }));
  const help =
    usage.groups === undefined || showsAll
      ? 'Show this text'
      : `Show this text; --help all shows all ${visible.length} options`;
  const own: readonly Row[] = [
    ['--help', help],
    ['--version', 'Show the version'],
  ];
  return [...shown, { title: 'Help', rows: own }];
}

function rowOf(
  name: string,
  { describe, default: value, defaultDescription, check, ...spec }: OptionSpec,
): Row {
  const flag = flagOf(name);
  const shownDefault = defaultDescription ?? value;
  const text = shownDefault === undefined ? describe : `${describe} (default: ${shownDefault})`;
  if (check.type === 'boolean') return [flag, text];
  const placeholder = spec.placeholder ?? check.placeholder ?? 'TEXT';
  const label = `${flag} ${placeholder}`;
  return label.length <= longestLabel ? [label, text] : [flag, `${placeholder}\n${text}`];
}
