import type { NumberSpec, Recipe } from '@lockstep/shared';

/** Returns the names of the classes that a classifier tells apart, if its data has any. */
export function classNames(recipe: Recipe): readonly string[] {
  const specs = Object.values(recipe.data ?? {}).filter(
    (spec): spec is NumberSpec => 'classes' in spec,
  );
  return specs.find(({ classes }) => classes === recipe.describe!.classes)?.names ?? [];
}
