/** Suggests, after a run, the commands that show it and use its model. */
import { hasTestSplit, planData } from '@lockstep/data/core';
import { adapterOf } from '@lockstep/models/core';
import { loadOutputKind } from '@lockstep/outputs/core';
import {
  commandFor,
  type Logger,
  type Manifest,
  type Recipe,
  shellWord,
  translationsOf,
} from '@lockstep/shared';
import { shortPath } from '../../options/short-path.ts';
import type { Callback } from '../../reporting/callback.ts';
import type { Watched } from './watched.ts';

export function suggestNextCommands(
  { planned, run: { directory } }: Watched,
  log: Logger,
): Callback {
  const { recipe, plan } = planned;
  return {
    async onEnd(completed) {
      if (completed === undefined) return;
      const couldEvaluate = !plan.withholdsScores && (recipe.evaluations ?? []).length > 0;
      if (!completed.wasComplete && !plan.evaluates && couldEvaluate)
        log.info(
          (await hasTestSplit(await planData(plan.request)))
            ? `To evaluate the model on held-out data: ${commandFor('coordinator')} --resume --evaluate-every 0 --run-dir ${shellWord(shortPath(directory.path))}`
            : 'To evaluate the model on held-out data, train it with --hold-out 0.1 --evaluate-every epoch.',
        );
      for (const line of await nextCommands(recipe, completed.networks, directory.path))
        log.info(line);
    },
  };
}

/** One sentence for each command. `path`: the run directory. */
async function nextCommands(
  recipe: Recipe,
  networks: readonly { readonly manifest: Manifest }[],
  path: string,
): Promise<string[]> {
  const command = (name: string, rest: string): string =>
    `${commandFor('coordinator')} ${name} --run-dir ${shellWord(shortPath(path))}${rest}`;
  const kind = recipe.generate && (await loadOutputKind(recipe));
  const lines = [`To see its curves: ${command('watch', '')}`];
  if (kind !== undefined)
    lines.push(
      `To generate samples: ${command('sample', kind.exampleFlags === undefined ? '' : ` ${kind.exampleFlags}`)}`,
    );
  if (translationsOf(recipe).length > 0)
    lines.push(`To translate images: ${command('predict', ' --data IMAGES --to FOLDER')}`);
  else if (recipe.predict !== undefined)
    lines.push(`To predict for new rows: ${command('predict', ' --data NEW.csv')}`);
  else if (recipe.describe !== undefined)
    lines.push(`To predict for new images: ${command('predict', ' --data IMAGES')}`);
  if (networks.some(({ manifest }) => adapterOf(manifest) !== undefined))
    lines.push(`For llama.cpp and Ollama: ${command('export', ' --format gguf --to DIR')}`);
  return lines;
}
