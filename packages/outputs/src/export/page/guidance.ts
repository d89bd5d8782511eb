/** The page's field for the setting `guidance`. */
import { pictureGenerator, type Recipe, type Tf } from '@lockstep/shared';
import type { ExportedRun } from '../exported-run.ts';
import { sayError } from './elements.ts';
import { recipeOf } from './recipe.ts';

/**
 * Puts the field behind `neighbour`, whose listeners then generate again for each new value. Returns
 * a recipe that generates with that value.
 */
export function offerGuidance(
  tf: Tf,
  recipe: Recipe,
  run: ExportedRun,
  neighbour: HTMLElement,
): Recipe {
  const { given } = run;
  if (run.guidance === undefined || given === undefined) return recipe;
  let current = { recipe, guidance: run.guidance };
  const input = Object.assign(document.createElement('input'), {
    id: 'guidance',
    type: 'number',
    step: 'any',
    value: String(run.guidance),
  });
  const label = document.createElement('label');
  label.append('Guidance ', input);
  neighbour.parentElement!.after(label);
  async function change(): Promise<void> {
    const guidance = input.valueAsNumber;
    if (Number.isNaN(guidance)) throw new Error('The guidance must be a number.');
    const settings = { ...given!.settings, guidance };
    current = { recipe: await recipeOf(tf, { ...run, given: { ...given!, settings } }), guidance };
    neighbour.dispatchEvent(new Event('change'));
  }
  input.addEventListener('change', () => {
    change().catch((error: unknown) => {
      input.valueAsNumber = current.guidance;
      sayError(error);
    });
  });
  const generate: ReturnType<typeof pictureGenerator> = (context) =>
    pictureGenerator(current.recipe)!(context);
  return { ...recipe, generate };
}
