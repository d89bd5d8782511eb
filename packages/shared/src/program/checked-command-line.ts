/** Reads a command line with all of yargs, which says what is wrong with it. */
import yargs from 'yargs';
import { closestNames } from './closest-names.ts';
import { LockstepError } from './errors.ts';
import { flagOf, type OptionTable } from './option-table.ts';

/** Parses a command line into the values of its flags. Throws `usage` for an unknown flag, and for one without the value that it needs. */
export async function checkedCommandLine(argv: readonly string[], table: OptionTable, program: string): Promise<Record<string, unknown>> {
  const flags = Object.keys(table)
    .filter((name) => table[name]!.isHidden !== true)
    .map((name) => flagOf(name).slice(2));
  let parser = yargs([...argv])
    .help(false)
    .version(false)
    // Otherwise an unknown flag is named twice: bach-size, bachSize.
    .parserConfiguration({ 'camel-case-expansion': false });
  for (const [name, { check }] of Object.entries(table)) {
    const kind = check.type === 'boolean' ? { boolean: true } : { string: true, array: check.type === 'list', requiresArg: true };
    const flag = flagOf(name).slice(2);
    parser = parser.option(flag, { ...kind, alias: flag === name ? [] : name });
  }
  return parser
    .strict()
    .fail((message, error) => {
      const sentence = (message ?? error?.message ?? 'bad usage').split('\n')[0]!.replace(/\.$/, '');
      // yargs takes -lr for l and r. Editors and web pages turn two hyphens into a dash.
      const dashed = sentence.startsWith('Unknown') ? argv.find((word) => /^[-–—][a-z][\w-]/i.test(word)) : undefined;
      if (dashed !== undefined)
        throw new LockstepError('usage', `Unknown argument: ${dashed}. Options begin with two hyphens. See ${program} --help all.`);
      const unknown = /^Unknown argument: ([\w-]+)$/.exec(sentence)?.[1];
      const [meant] = unknown === undefined ? [] : closestNames(unknown, flags);
      throw new LockstepError('usage', `${sentence}.${meant === undefined ? '' : ` Did you mean --${meant}?`} See ${program} --help all.`);
    })
    .parse();
}
