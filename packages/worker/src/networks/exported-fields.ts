import type { Manifest, Recipe } from '@lockstep/shared';

/**
 * Returns what users of an exported network must know of its fields: how numbers were standardized,
 * their quantiles, and the names of classes.
 */
export function exportedFields({ data = {} }: Pick<Recipe, 'data'>): Pick<Manifest, 'data'> {
  const known = Object.entries(data).flatMap(([name, spec]) => {
    if ('range' in spec) return [];
    const { standardize, mean, deviation, quantiles, names, unvaried } = spec;
    const facts = {
      ...(standardize === true ? { mean, deviation } : {}),
      ...(quantiles === undefined ? {} : { quantiles }),
      ...(names === undefined ? {} : { names }),
      ...(unvaried !== undefined && (standardize === true || names !== undefined) && { unvaried }),
    };
    return Object.keys(facts).length === 0 ? [] : [[name, facts] as const];
  });
  return known.length === 0 ? {} : { data: Object.fromEntries(known) };
}
