import type { TrainedModel } from './trained-model.ts';

export interface ModelDescription {
  readonly runId: string;
  readonly recipe: string;
  readonly step: number;
  readonly weightsSha256: Readonly<Record<string, string>>;
  readonly dataset: string;
  readonly datasetSha256: string;
}

/** Returns the fields of evaluation.json that say which model and data were compared. */
export async function describeModel(
  model: Omit<TrainedModel, 'generate'>,
): Promise<ModelDescription> {
  const { runId, recipe, step, dataset } = model;
  return {
    runId,
    recipe: recipe.name,
    step,
    ...(await model.hashWeights()),
    dataset: dataset.source,
    datasetSha256: dataset.sha256,
  };
}
