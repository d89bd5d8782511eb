import type { RunDescription } from '@lockstep/outputs/core';
import type { PreparedRun } from '../planning/plan.ts';

/** Describes the run in the directory `path` to a kind of output. */
export function describeRun({ recipe, dataset, plan }: PreparedRun, path: string): RunDescription {
  return { path, recipe, dataset, dataRequest: plan.request, dataDecisions: plan.dataDecisions };
}
