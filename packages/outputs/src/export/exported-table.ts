/** All that exports know of tables. */
import { knownTableOf } from '@lockstep/data/core';
import { formColumnsOf } from '@lockstep/data/inputs';
import { exportedSchemaOf } from '@lockstep/data/tables';
import { dataInputs } from '@lockstep/shared';
import type { StoredRun } from '../common/stored-run.ts';
import { findTask } from '../predict/predictor.ts';
import type { ExportedRun } from './exported-run.ts';

export { columnInput, tableMetadata } from '../table/onnx/columns.ts';
export { tablePrograms } from '../table/onnx/programs.ts';

/** The schema of a run's table, as every export carries it. Undefined for other data. */
export const exportedTableOf = (run: StoredRun): ReturnType<typeof exportedSchemaOf> =>
  exportedSchemaOf(knownTableOf(run.dataDecisions), run.recipe);

/** Returns the entry for export.json of a run that predicts from the columns of a table. */
export function formOf(run: StoredRun): Pick<ExportedRun, 'predicts'> {
  const { recipe, dataFlags, dataDecisions } = run;
  if (recipe.predict === undefined) return {};
  const known = knownTableOf(dataDecisions);
  const inputs = dataInputs(recipe).filter(({ name }) => recipe.predict!.inputs.includes(name));
  const found = formColumnsOf(inputs, { ...dataFlags, known });
  if (found === undefined) return {};
  const columns = Object.fromEntries(inputs.map(({ name }, at) => [name, found[at]!]));
  return { predicts: { name: findTask(run).name, columns, separator: known.layout?.separator } };
}
