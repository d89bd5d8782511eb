/** The kinds of data that models learn from. */
import { dataInputs, type DataSpecs } from '@lockstep/shared';

export type DataKind = 'pictures' | 'text' | 'numbers';

/** The usual name of the field from which recipes read the tokens of text. */
export const textField = 'tokens';

/**
 * The kind of data that the recipe reads; undefined if it reads none, or is not known. `fields`:
 * `--fields`, which may rename the tokens.
 */
export function kindReadBy(recipe: DataSpecs | undefined, fields = ''): DataKind | undefined {
  const inputs = recipe === undefined ? [] : dataInputs(recipe);
  if (inputs.length === 0) return undefined;
  if (inputs.some(({ spec }) => 'range' in spec || spec.shape.length > 1)) return 'pictures';
  const isText = inputs.some(
    ({ name, dtype, spec }) =>
      dtype === 'int32' &&
      spec.shape.length === 1 &&
      (name === textField || fields.startsWith(`${name}=`)),
  );
  return isText ? 'text' : 'numbers';
}
