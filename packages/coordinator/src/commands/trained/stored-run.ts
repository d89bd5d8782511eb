import type { StoredRun } from '@lockstep/outputs';
import type { Logger } from '@lockstep/shared';
import { describeRun } from '../../reporting/describe-run.ts';
import { filesOf } from '../../storage/run/model-export.ts';
import { exportsOf, hashesOf, trainedNetworks } from '../../storage/run/results.ts';
import { findModelFolder, readModelAlone } from './model-alone.ts';
import { readTrainedRun, type TrainedRun, type TrainedRunRequest } from './trained-run.ts';

/** Reads the model of a run, or the folder of one that is without its run. */
export async function readStoredModel(request: TrainedRunRequest, log: Logger): Promise<StoredRun> {
  const folder = await findModelFolder(request.runDir);
  return folder === undefined
    ? toStoredRun(await readTrainedRun(request, log))
    : readModelAlone(folder, request, log);
}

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
    definition: prepared.definition,
    backend: checkpoint.backend,
    tokenizer,
    networks,
    layersModels: new Map(
      exportsOf(networks).map(({ directory, manifest, weights, state }) => [
        directory,
        () => filesOf(manifest, weights, state),
      ]),
    ),
    hashWeights: () => hashesOf(networks),
  };
}
