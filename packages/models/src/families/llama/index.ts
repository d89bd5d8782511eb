/** Open language models with Llama's architecture, as frozen bases under adapters. */
import type { RecipeFunction } from '@lockstep/shared';
import type { Family } from '../family.ts';
import { dpo } from './dpo.ts';
import { llama } from './llama.ts';

// Their settings have fixed types, and `RecipeFunction` takes any.
export const llamas: Family = {
  recipes: { llama: llama as unknown as RecipeFunction, dpo: dpo as unknown as RecipeFunction },
};
