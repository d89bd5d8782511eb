/** GANs that translate one image into another. */
import type { RecipeFunction } from '@lockstep/shared';
import type { Family } from '../family.ts';
import { cyclegan } from './cyclegan.ts';
import { pix2pix } from './pix2pix.ts';

export const translators: Family = {
  // Their settings have fixed types, and `RecipeFunction` takes any.
  recipes: { pix2pix, cyclegan } as unknown as Record<string, RecipeFunction>,
};
