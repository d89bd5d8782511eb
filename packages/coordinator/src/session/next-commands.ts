/** Suggests, after a run, the commands that use its model. */
import { adapterOf } from '@lockstep/models';
import { findOutputKind } from '@lockstep/outputs';
import { commandFor, type Manifest, type Recipe, shellWord } from '@lockstep/shared';

/** One sentence for each command. `path`: the run directory. */
export function nextCommands(
  recipe: Recipe,
  networks: readonly { readonly manifest: Manifest }[],
  path: string,
): string[] {
  const command = (name: string, rest: string): string =>
    `${commandFor('coordinator')} ${name} --run-dir ${shellWord(path)}${rest}`;
  const kind = findOutputKind(recipe);
  const lines: string[] = [];
  if (kind !== undefined)
    lines.push(
      `Generate with it: ${command('sample', kind.exampleFlags === undefined ? '' : ` ${kind.exampleFlags}`)}`,
    );
  if (recipe.predict !== undefined)
    lines.push(`Its answers for new rows: ${command('predict', ' --data NEW.csv')}`);
  else if (recipe.describe !== undefined)
    lines.push(`Its answers for new images: ${command('predict', ' --data IMAGES')}`);
  if (networks.some(({ manifest }) => adapterOf(manifest) !== undefined))
    lines.push(`For llama.cpp and Ollama: ${command('export', ' --format gguf --to DIR')}`);
  return lines;
}
