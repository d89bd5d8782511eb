/** `coordinator recipe`: lists the built-in recipes, or prints one as a file to change. */
import { copyOf, recipeDescriptions, recipeNames } from '@lockstep/models';
import { LockstepError, type OptionTable, readOptions, truth } from '@lockstep/shared';

const recipeTable = {
  list: { describe: 'List all built-in recipes, with a line on what each trains', check: truth },
} as const satisfies OptionTable;

const usage = {
  name: 'coordinator recipe',
  synopsis: 'NAME | --list',
  purpose: 'Prints the source of a built-in recipe, as a recipe file to change.',
  examples: [
    ['coordinator recipe --list', 'show all built-in recipes'],
    ['coordinator recipe dcgan > dcgan.ts', 'make a copy, for coordinator --recipe ./dcgan.ts'],
  ],
} as const;

export async function printRecipe(argv: readonly string[]): Promise<number> {
  const name = argv[0]?.startsWith('-') === true ? undefined : argv[0];
  const { list } = await readOptions(name === undefined ? argv : argv.slice(1), recipeTable, usage);
  if (list && name !== undefined)
    throw new LockstepError('usage', `--list contradicts the name '${name}'. Drop one of them.`);
  if (!list && name === undefined)
    throw new LockstepError(
      'usage',
      'coordinator recipe needs the name of a recipe, such as conv-gan. Add --list to see all.',
    );
  process.stdout.write(name === undefined ? listRecipes() : copyOf(name));
  return 0;
}

function listRecipes(): string {
  const width = Math.max(...recipeNames.map(({ length }) => length));
  return recipeNames.map((name) => `${name.padEnd(width)}  ${recipeDescriptions[name]}\n`).join('');
}
