/** Style-based generators. */
import type { RecipeFunction } from '@lockstep/shared';
import type { Family } from '../family.ts';
import { stylegan } from './stylegan.ts';

// The settings of `stylegan` have fixed types, and `RecipeFunction` takes any.
export const stylegans: Family = { recipes: { stylegan: stylegan as unknown as RecipeFunction } };
