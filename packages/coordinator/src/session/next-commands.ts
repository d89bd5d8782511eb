/** What to type after a run: the commands that use its model. */
import { generatedMedium } from '@lockstep/data';
import { adapterOf } from '@lockstep/models';
import { commandFor, type Manifest, type Recipe, shellWord, textGenerator } from '@lockstep/shared';

/** One sentence for each command. `path`: the run directory. */
export function nextCommands(
  recipe: Recipe,
  networks: readonly { readonly manifest: Manifest }[],
  path: string,
): string[] {
  const command = (name: string, rest: string): string =>
    `${commandFor('coordinator')} ${name} --run-dir ${shellWord(path)}${rest}`;
  const isPrompted = textGenerator(recipe) !== undefined && generatedMedium(recipe) === undefined;
  const lines: string[] = [];
  if (recipe.generate !== undefined)
    lines.push(`Generate with it: ${command('sample', isPrompted ? ' --prompt "Hello"' : '')}`);
  if (recipe.predict !== undefined)
    lines.push(`Its answers for new rows: ${command('predict', ' --data NEW.csv')}`);
  else if (recipe.describe !== undefined)
    lines.push(`Its answers for new images: ${command('predict', ' --data IMAGES')}`);
  if (networks.some(({ manifest }) => adapterOf(manifest) !== undefined))
    lines.push(`For llama.cpp and Ollama: ${command('export', ' --format gguf --to DIR')}`);
  return lines;
}
