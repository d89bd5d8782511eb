import { knownTableOf } from '@lockstep/data/core';
import { exportedSchemaOf } from '@lockstep/data/tables';
import type { StoredRun } from '../common/stored-run.ts';

/** The schema of a run's table, as every export carries it. Undefined for other data. */
export const exportedTableOf = (run: StoredRun): ReturnType<typeof exportedSchemaOf> =>
  exportedSchemaOf(knownTableOf(run.dataDecisions), run.recipe);
