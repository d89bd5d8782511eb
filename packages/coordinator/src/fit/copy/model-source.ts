/** What is known of a kind of model: of all that have the same layers, loss, optimizer and fields. */
import type { LayersModel, Tf } from '@lockstep/shared';
import { writeRecipe } from './model-recipe.ts';
import { type Field, specsOf } from '../script/rows.ts';
import type { Sharding } from './sharding.ts';

export interface ModelSource {
  /** The `modelKey`, which is the same for other shapes. */
  readonly modelKey: string;
  /** The text of the recipe, and the names in it: those of the first model of this kind. */
  readonly recipe: string;
  readonly weightNames: readonly string[];
  readonly metricNames: readonly string[];
  readonly weightBytes: number;
  /** Whether it needs no proof that its loss and metrics are means over samples. */
  readonly isKnownMean: boolean;
  /** By batch size, shuffling, and the options for shards. */
  readonly shardings: Map<string, Sharding>;
}

export interface ModelWithBatch {
  readonly tf: Tf;
  readonly model: LayersModel;
  readonly fields: readonly Field[];
  readonly batchSize: number;
}

const maximumSources = 64;
/** The one that was used last is at the end. */
const sources = new Map<string, ModelSource>();

/** Returns the same object for all models of a kind. `returnsOutputs`: in place of its metrics. */
export function findSource(
  { tf, model, fields, batchSize }: ModelWithBatch,
  modelKey: string,
  returnsOutputs = false,
): ModelSource {
  const data = specsOf(fields);
  const key = JSON.stringify([modelKey, data, returnsOutputs]);
  const create = (): ModelSource => {
    const batch = { batchSize, data, ...(returnsOutputs && { returnsOutputs }) };
    const { text, facts } = writeRecipe(tf, model, batch);
    return {
      modelKey,
      recipe: text,
      weightNames: facts.weights.map(({ name }) => name),
      metricNames: facts.metricNames,
      weightBytes: 4 * model.countParams(),
      isKnownMean: facts.isBuiltIn === true,
      shardings: new Map(),
    };
  };
  const source = sources.get(key) ?? create();
  sources.delete(key);
  sources.set(key, source);
  if (sources.size > maximumSources) sources.delete(sources.keys().next().value!);
  return source;
}
