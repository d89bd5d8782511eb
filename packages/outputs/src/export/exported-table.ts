/** All that exports know of tables. */
import { knownTableOf } from '@lockstep/data/core';
import { exportedSchemaOf } from '@lockstep/data/tables';
import type { StoredRun } from '../common/stored-run.ts';

export { columnInput, tableMetadata } from '../table/onnx/columns.ts';
export { tablePrograms } from '../table/onnx/programs.ts';

/** The schema of a run's table, as every export carries it. Undefined for other data. */
export const exportedTableOf = (run: StoredRun): ReturnType<typeof exportedSchemaOf> =>
  exportedSchemaOf(knownTableOf(run.dataDecisions), run.recipe);
