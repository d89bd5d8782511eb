/** `coordinator recipe`: prints a built-in recipe as a file to change. */
import { copyOf, recipeNames } from '@lockstep/models';
import { LockstepError, parseCommandLine } from '@lockstep/shared';

const usage = {
  name: 'coordinator recipe',
  synopsis: 'NAME',
  purpose: `Prints a built-in recipe (${recipeNames.join(', ')}) as a recipe file to change.`,
  examples: [
    ['coordinator recipe dcgan > dcgan.ts', 'make a copy, for coordinator --recipe ./dcgan.ts'],
  ],
} as const;

export async function printRecipe(argv: readonly string[]): Promise<number> {
  const [name, ...rest] = argv;
  await parseCommandLine(name?.startsWith('-') === true ? argv : rest, {}, usage);
  if (name === undefined)
    throw new LockstepError(
      'usage',
      `coordinator recipe needs the name of a recipe: ${recipeNames.join(', ')}.`,
    );
  process.stdout.write(copyOf(name));
  return 0;
}
