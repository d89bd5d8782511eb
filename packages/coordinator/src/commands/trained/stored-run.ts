import type { StoredRun } from '@lockstep/outputs';
import { describeRun } from '../../reporting/describe-run.ts';
import { filesOf } from '../../storage/run/model-export.ts';
import { exportsOf, hashesOf, trainedNetworks } from '../../storage/run/results.ts';
import type { TrainedRun } from './trained-run.ts';

/** Describes a run's plan and checkpoint to the package `outputs`. No weights are copied. */
export function toStoredRun({ path, options, prepared, checkpoint }: TrainedRun): StoredRun {
  const { plan, tokenizer } = prepared;
  const networks = trainedNetworks(checkpoint);
  return {
    ...describeRun(prepared, path),
    runId: checkpoint.runId,
    step: checkpoint.cursor.step,
    settings: plan.run,
    dataDecisions: plan.dataDecisions,
    isFineTuned: options.initFrom !== undefined,
    dataFlags: { fields: options.fields, pictureSize: options.pictureSize },
    recipeFile: plan.recipeFile,
    backend: checkpoint.backend,
    tokenizer,
    networks,
    layersModels: new Map(
      exportsOf({ modelPath: '' }, networks).map(({ directory, manifest, weights, state }) => [
        directory,
        () => filesOf(manifest, weights, state),
      ]),
    ),
    hashWeights: () => hashesOf(networks),
  };
}
