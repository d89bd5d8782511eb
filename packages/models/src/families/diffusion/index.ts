/** Models that lead from noise to samples in steps: diffusion and normalizing flows. */
import type { RecipeFunction } from '@lockstep/shared';
import type { Family } from '../family.ts';
import { diffusion } from './diffusion.ts';
import { flow } from './flow.ts';
import { pictures } from './pictures.ts';
import { points } from './points.ts';

// The settings of `pictures` have fixed types, and `RecipeFunction` takes any.
export const diffusions: Family = {
  recipes: { diffusion, flow, pictures: pictures as unknown as RecipeFunction, points },
};
