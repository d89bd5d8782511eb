/** The recipe `table` had another model up to 0.7.2, whose weights have no conversion. */
import type { RecipeArguments } from '@lockstep/shared';

/**
 * Returns the arguments of a run of `table` that starts from the weights of another. If those are of
 * the former model, it keeps that model and its bins, unless it asks for a `degree` or has new
 * columns. Only the present model has these.
 */
export function keepFormerTable(earlier: RecipeArguments, now: RecipeArguments): RecipeArguments {
  const { degree, ...settings } = now.settings;
  if ('degree' in earlier.settings || degree !== 0) return now;
  const columns = now.columns?.flatMap(({ name, field, hasMissing }) => {
    const was = earlier.columns?.find((column) => column.field === field);
    return was === undefined ? [] : [{ ...was, name, hasMissing: was.hasMissing || hasMissing }];
  });
  if (columns?.length !== now.columns?.length) return now;
  return { ...now, settings, ...(columns && { columns }) };
}
