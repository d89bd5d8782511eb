/**
 * The needs of a recipe function that declares none. Some names of settings stand for one, as they
 * did before `needs` existed.
 */
import type { PretrainedBase, Needs, Settings } from '@lockstep/shared';
import { isLlamaFamily } from '../families/llama/config.ts';
import { llamaNeeds } from '../families/llama/needs.ts';

export function impliedNeeds(defaults: Settings, base: PretrainedBase | undefined): Needs {
  // Other language models have settings of these names too.
  const adaptsLlama =
    'context' in defaults &&
    'recompute' in defaults &&
    ('lora' in defaults || isLlamaFamily(base?.config));
  return {
    ...(typeof defaults['predict'] === 'string' && { target: 'predict' }),
    ...('bins' in defaults && { columns: true }),
    ...(typeof defaults['largestSide'] === 'number' && { largestSide: 'largestSide' }),
    ...(adaptsLlama && llamaNeeds),
  };
}
