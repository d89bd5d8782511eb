import type { Argv } from 'yargs';

/**
 * Creates a parser of yargs for these words. yargs is loaded here, so that threads and users of the
 * library do not wait for it.
 */
export async function createParser(argv: readonly string[]): Promise<Argv> {
  const { default: yargs } = await import('yargs');
  return (
    yargs([...argv])
      // Lockstep's messages are in English, whatever the user's locale is.
      .locale('en')
      // The built-in --help takes no value, such as `all`, and also answers to the plain word
      // `help`.
      .help(false)
      .version(false)
      // With expansion, an error names an unknown flag twice: bach-size, bachSize.
      .parserConfiguration({ 'camel-case-expansion': false, 'parse-positional-numbers': false })
  );
}
