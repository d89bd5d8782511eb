import type { Logger, Recipe } from '@lockstep/shared';
import type { OutputKind, Previewer } from './common/output-kind.ts';
import type { RunDescription } from './common/trained-model.ts';
import { image } from './image/index.ts';

/** Finds a recipe's kind of output. Most runs generate images, and then load no other kind. */
export async function loadOutputKind(recipe: Recipe): Promise<OutputKind | undefined> {
  return image.matches(recipe) ? image : (await import('./kinds.ts')).findOutputKind(recipe);
}

/** Undefined for a run that has nothing to show, such as that of a classifier. */
export async function createPreviewer(
  run: RunDescription,
  log: Logger,
): Promise<Previewer | undefined> {
  return (await loadOutputKind(run.recipe))?.createPreviewer(run, log);
}
