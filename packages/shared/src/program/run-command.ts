/**
 * Chooses among the commands of a program, with yargs. Each command reads its own options, once its
 * code is loaded.
 */
import { createParser } from './create-parser.ts';
import { LockstepError } from './errors.ts';

/** Runs a command with the words after its name, and resolves with the exit code. */
export type Command = (argv: readonly string[]) => Promise<number>;

export interface CommandTable<Name extends string> {
  readonly program: string;
  readonly commands: Readonly<Record<Name, Command>>;
  /** The command that runs if the command line is empty or begins with a flag. */
  readonly defaultCommand: NoInfer<Name>;
}

/**
 * Runs the command that the first word names, and resolves with its exit code. Throws `usage` if
 * there is no such command.
 */
export async function runCommand<Name extends string>(
  table: CommandTable<Name>,
  argv: readonly string[],
): Promise<number> {
  const { program, commands, defaultCommand } = table;
  const names = Object.keys(commands) as Name[];
  // Only the first word can be a command: in `--recipe sample`, the second is a value.
  const words = argv.slice(0, 1).filter((word) => !word.startsWith('-'));
  const parser = await createParser(words);
  let exitCode!: Promise<number>;
  for (const name of names) {
    const command = name === defaultCommand ? [name, '$0'] : name;
    parser.command(
      command,
      false,
      {},
      () => void (exitCode = commands[name](argv.slice(words.length))),
    );
  }
  parser
    .strict()
    .fail(() => {
      const sentence = `There is no command '${words[0]!.slice(0, 64)}'. Commands are ${names.join(', ')}. See ${program} --help.`;
      throw new LockstepError('usage', sentence);
    })
    .parseSync();
  return exitCode;
}
