/** Reads a command line with yargs, by an option table. */
import { closestNames } from './closest-names.ts';
import { createParser } from './create-parser.ts';
import { LockstepError } from './errors.ts';
import { helpText, type ProgramUsage } from './help.ts';
import {
  type Check,
  checkOptionValues,
  defaultsOf,
  type UncheckedOptions,
  type OptionTable,
  truthOf,
  type ValuesOf,
} from './option-table.ts';
import { shellWord } from './shell-word.ts';
import { flagOf } from './user-message.ts';
import { unreadOptions } from './unread-options.ts';
import { version } from './version.ts';

/**
 * Reads a command line, and returns the value of every option: as it was typed, and checked, or its
 * default.
 */
export async function readOptions<Table extends OptionTable>(
  argv: readonly string[],
  table: Table,
  usage: ProgramUsage,
  warn?: (sentence: string) => void,
): Promise<ValuesOf<Table>> {
  const typed = await parseCommandLine(argv, table, usage, warn);
  return { ...defaultsOf(table), ...checkOptionValues(table, typed) };
}

/**
 * Reads a command line, and returns only what was typed. Throws `usage` for an unknown flag, for
 * one without its value, and for a word that cannot be read. `warn` hears of options that have no
 * effect. For --help and --version it prints the answer and ends the process, whatever else the
 * line has.
 */
export async function parseCommandLine<Table extends OptionTable>(
  argv: readonly string[],
  table: Table,
  usage: ProgramUsage,
  warn = (sentence: string): void => void process.stderr.write(`Warning: ${sentence}\n`),
): Promise<UncheckedOptions<Table>> {
  await answerHelp(argv, table, usage);
  const refuse = (sentence: string): never => {
    throw new LockstepError('usage', `${sentence} See ${usage.name} --help all.`);
  };
  const unread = argv.includes('--') ? argv.slice(argv.indexOf('--') + 1) : [];
  if (unread.length > 0)
    refuse(`'${unread[0]}' follows a --, after which arguments are ignored: remove the --.`);
  for (const word of argv) refuseDotted(word, table, refuse);
  const words = argv.map((word) => withPlainSwitch(withoutQuotes(word), table, refuse));
  const { positional } = usage;
  const parser = await createParser(words);
  if (positional === undefined) parser.strict();
  else parser.strictOptions();
  for (const [name, { check }] of Object.entries(table)) {
    const flag = flagOf(name).slice(2);
    // Numbers are declared as strings: yargs adds up the values of a repeated number if the last is 1.
    const kind =
      check.type === 'boolean'
        ? { boolean: true }
        : { string: true, array: check.type === 'list', requiresArg: true };
    parser.option(flag, { ...kind, alias: flag === name ? [] : name });
  }
  parser.fail((message) => refuse(explain(message, argv, table)));
  const parsed: Record<string, unknown> = parser.parseSync();
  const plain = (parsed['_'] as unknown[]).map(String);
  if (positional !== undefined && plain.length > 0) {
    const isList = table[positional]!.check.type === 'list';
    const values = [(parsed[positional] ?? []) as string | string[], plain].flat();
    if (!isList && values.length > 1)
      refuse(
        `Unknown argument: ${plain.at(-1)!}. ${flagOf(positional)} is already set to ${values[0]!}.`,
      );
    parsed[positional] = values;
  }
  const typed = typedOptions(table, parsed);
  for (const sentence of unreadOptions(words, table, process.env)) warn(sentence);
  return typed;
}

/**
 * Removes the quotes of --name="value", which remain where no shell reads the line, as in the
 * `args` of a container. Those of --prompt='"Hi," she said, "go"' are part of the value.
 */
function withoutQuotes(word: string): string {
  return word.replace(/^(--[\w-]+=)(["'])((?:(?!\2).)*)\2$/s, '$1$3');
}

/** Refuses --set.width=64, which yargs would read as an object. */
function refuseDotted(word: string, table: OptionTable, refuse: (sentence: string) => never): void {
  const [, flag, rest] = /^(--[\w-]+)\.(.+)$/s.exec(word) ?? [];
  const found = Object.entries(table).find(
    ([name]) => flagOf(name) === flag || `--${name}` === flag,
  );
  if (found === undefined) return;
  const value = found[1].check.type === 'list' && !rest!.includes('=') ? `${rest}=VALUE` : rest;
  refuse(`Unknown argument: ${word}. A space follows the flag, as in ${flag} ${value}.`);
}

/**
 * Writes the value of a switch as `true` or `false`, or refuses it. yargs would read every value
 * but `true` as false.
 */
function withPlainSwitch(
  word: string,
  table: OptionTable,
  refuse: (sentence: string) => never,
): string {
  const [, typed, value = ''] = /^--([\w-]+)=(.*)$/s.exec(word) ?? [];
  const found = Object.entries(table).find(
    ([name]) => name === typed || flagOf(name) === `--${typed}`,
  );
  if (found?.[1].check.type !== 'boolean') return word;
  const flag = flagOf(found[0]);
  const isOn = truthOf(value);
  if (isOn !== undefined) return `${flag}=${isOn}`;
  return refuse(
    `${flag} is on or off: give it without a value, or with true or false, not '${value}'.`,
  );
}

/**
 * Prints the help or the version and ends the process, if the command line asks for one of them.
 */
async function answerHelp(
  argv: readonly string[],
  table: OptionTable,
  usage: ProgramUsage,
): Promise<void> {
  // As an alias in yargs, -h would also be found in a mistyped flag such as -hosts.
  const words = argv.map((word) => (word === '-h' ? '--help' : word));
  const parser = (await createParser(words)).parserConfiguration({
    'unknown-options-as-args': true,
  });
  const asked = parser.string('help').boolean('version').parseSync();
  if (asked.help !== undefined)
    print(
      await helpText(table, usage, {
        showsAll: asked.help === 'all',
        columns: process.stdout.columns,
      }),
    );
  if (asked.version === true) print(version);
}

function print(text: string): never {
  process.stdout.write(`${text}\n`);
  process.exit(0);
}

/** Turns a message of yargs into a sentence, and adds what the user may have meant. */
function explain(message: string, argv: readonly string[], table: OptionTable): string {
  const sentence = message.split('\n')[0]!.replace(/\.$/, '');
  // yargs takes -lr for l and r. Editors and web pages turn two hyphens into a dash.
  const dashed = sentence.startsWith('Unknown')
    ? argv.find((word) => /^[-–—][a-z][\w-]/i.test(word))
    : undefined;
  if (dashed !== undefined) return `Unknown argument: ${dashed}. Options begin with two hyphens.`;
  const lacking = /^Not enough arguments following: (.+)$/.exec(sentence)?.[1];
  const value = argv.find(
    (word, index) => argv[index - 1] === `--${lacking}` && /^-(?!-\w)./s.test(word),
  );
  if (value !== undefined)
    return `${sentence}. A value that begins with a hyphen needs an equals sign: --${lacking}=${shellWord(value)}.`;
  const flags = Object.keys(table)
    .filter((name) => table[name]!.isHidden !== true)
    .map((name) => flagOf(name).slice(2));
  const unknown = /^Unknown argument: ([\w-]+)$/.exec(sentence)?.[1];
  const [meant] = unknown === undefined ? [] : closestNames(unknown, flags);
  return meant === undefined ? `${sentence}.` : `${sentence}. Did you mean --${meant}?`;
}

function typedOptions<Table extends OptionTable>(
  table: Table,
  parsed: Readonly<Record<string, unknown>>,
): UncheckedOptions<Table> {
  const typed = Object.entries(table).filter(([name]) => parsed[name] !== undefined);
  return Object.fromEntries(
    typed.map(([name, { check }]) => [name, valueOf(check.type, parsed[name])]),
  ) as UncheckedOptions<Table>;
}

/**
 * Returns the value of an option that was typed: the last one of a repeated flag, or all values of
 * a list.
 */
function valueOf(type: Check['type'], typed: unknown): unknown {
  if (type === 'list') return typed;
  const last: unknown = Array.isArray(typed) ? typed.at(-1) : typed;
  if (type !== 'number') return last;
  const number = typeof last === 'string' && last.trim() !== '' ? Number(last) : NaN;
  // Text that is no number stays as it was typed, for the sentence that refuses it.
  return Number.isNaN(number) ? last : number;
}
