/** The parts of a spec that several readers apply alike to the data set that they have opened. */
import { withClassOrder, withNamedCategories } from '../common/class-order.ts';
import type { Dataset } from '../common/dataset.ts';
import { withGroupsOfField, withHeldOut, withNames, withValidation } from '../common/selection.ts';
import { withClassLabels } from '../labels/class-labels.ts';
import { withPixels } from '../pixels/read-pixels.ts';
import type { DataPlan } from './found.ts';
import type { DatasetSpec } from './spec.ts';

/** Applies `--fields`, reads pixels and classes, and gives the classes an earlier run's order. */
export function renamed(
  dataset: Dataset,
  { fields, pixels, labels, classOrder }: DatasetSpec,
): Dataset {
  const named = fields === undefined ? dataset : withNames(dataset, fields);
  const read = pixels === undefined ? named : withPixels(named, pixels);
  return withClassOrder(labels === undefined ? read : withClassLabels(read, labels), classOrder);
}

/** Renames fields, and takes the plan's split if a share is held out. */
export function selected(
  dataset: Dataset,
  { spec, split, recipe, readsValidation }: DataPlan,
): Dataset {
  const { holdOut, validation, groupBy, isPrivate } = spec;
  const named = withGroupsOfField(
    renamed(dataset, spec),
    holdOut === undefined ? undefined : groupBy,
  );
  const read = isPrivate && recipe !== undefined ? withNamedCategories(named, recipe) : named;
  const own = holdOut === undefined ? read : withHeldOut(read, holdOut, split, isPrivate);
  return validation === undefined || split === 'test'
    ? own
    : withValidation(own, validation, readsValidation);
}
