/**
 * Describes the inputs of a run by the rows that it trains on. No weight learns a value, a category
 * or a bin that only the validation split has.
 */
import {
  canSetAside,
  type Dataset,
  type Decision,
  givenData,
  withValidation,
} from '@lockstep/data/core';
import { type Recipe, nameFirst, type NumberSpec, type RecipeArguments } from '@lockstep/shared';
import type { Options } from '../options/option-table.ts';

export type ValidationFlags = Pick<Options, 'validation' | 'steps' | 'epochs'>;
type Data = RecipeArguments['data'];

interface TrainedRows {
  /** The share that is set aside. */
  readonly validation: number;
  readonly dataset: Dataset;
  readonly data: Data;
  readonly decisions: readonly Decision[];
}

/** That of `--validation`, or else the recipe's, unless the run was given its length. */
export const validationShareOf = (
  { validation, steps, epochs }: ValidationFlags,
  earlyStopping: Recipe['earlyStopping'],
): number => validation ?? ((steps ?? epochs) === undefined ? (earlyStopping?.share ?? 0) : 0);

/** `data`: the description of the whole training split, `dataset`. */
export function describeTrainedRows(
  dataset: Dataset,
  data: Data,
  flags: ValidationFlags,
  earlyStopping: Recipe['earlyStopping'],
): TrainedRows {
  const validation = validationShareOf(flags, earlyStopping);
  if (validation === 0) return { validation, dataset, data, decisions: [] };
  if (flags.validation === undefined && !canSetAside(dataset, validation)) {
    const summary =
      'No validation split is set aside, since the samples have too few groups or dates. The run trains on all, and keeps its last model.';
    return { validation: 0, dataset, data, decisions: [{ topic: 'no validation', summary }] };
  }
  const trained = withValidation(dataset, validation);
  const own = givenData(trained).data;
  // Classes without names are counted in all samples.
  const inputs = dataset.fields.filter(
    ({ name, isTarget, names }) => !isTarget && ('mean' in data[name]! || names !== undefined),
  );
  const described = inputs.map(({ name }) => [name, { ...data[name], ...own[name] }]);
  const unlearned = inputs
    .filter(({ name }) => isConstant(own[name] as NumberSpec))
    .filter(({ name }) => !isConstant(data[name] as NumberSpec))
    .map(({ name, storedName = name }) => storedName);
  const summary = `The model ignores what varies only in the validation split: ${nameFirst(unlearned, 12)}. --validation 0 trains on all samples.`;
  return {
    validation,
    dataset: trained,
    data: { ...data, ...(Object.fromEntries(described) as object) },
    decisions: unlearned.length === 0 ? [] : [{ topic: 'unlearned', summary, isWarning: true }],
  };
}

const isConstant = ({ unvaried = {}, mean }: NumberSpec): boolean =>
  unvaried.onlyClass !== undefined || unvaried.elements?.length === [mean].flat().length;
