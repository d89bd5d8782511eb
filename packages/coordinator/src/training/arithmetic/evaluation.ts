/**
 * The evaluation under way. Metrics are combined in the order of shards and batches, in float64:
 * the same for any workers.
 */
import {
  addShards,
  elementCount,
  evaluationShardSizes,
  type EvaluationSpec,
  LockstepError,
  meanOfTotal,
  orderOfMetric,
  qualityFeatures,
  qualityIndex,
  qualityName,
  type Recipe,
  type ShardOutcome,
  startsOf,
  type Total,
  validationName,
} from '@lockstep/shared';
import { type Cursor, type EvaluationBatch, firstEvaluation } from '../core/cursor.ts';
import { indexInRecipe, type Plan } from '../core/plan.ts';
import type { HeldOut, ShardOutputs } from '../data/held-out.ts';
import { scoreRanking } from './ranking.ts';

/**
 * The results of one evaluation, as a line of evaluations.jsonl. Numbers that are not finite become
 * null there.
 */
export interface EvaluationLine {
  readonly step: number;
  readonly evaluation: string;
  readonly split: string;
  readonly samples: number;
  /** With a validation split: the step of the kept model, if the metrics are those of an earlier one. */
  readonly modelStep?: number;
  /** Mean of each metric over the samples, or the scores of `quality`. */
  readonly metrics: Readonly<Record<string, number>>;
}

/** Adds the shards of a batch to the total of a metric. */
function addBatch(
  { isFromScript }: Pick<Recipe, 'isFromScript'>,
  outcomes: readonly ShardOutcome[],
  sizes: readonly number[],
  metric: string,
  earlier: Total | undefined,
): Total {
  if (!isFromScript || outcomes.every(({ metricDivisors }) => !metricDivisors?.[metric]))
    return addShards(outcomes, sizes, metric, earlier);
  // `model.fit` weighs batches by their sizes, whatever their losses divide by.
  const total = addShards(outcomes, sizes, metric);
  const batch = { loss: 0, metrics: { [metric]: meanOfTotal(total, NaN) } };
  return addShards([batch], [sizes.reduce((sum, size) => sum + size)], metric, earlier);
}

/** The number of values in the outputs of a shard with so many samples. */
const outputLength = ({ outputs = [] }: ShardOutcome, samples: number): number =>
  outputs.reduce((sum, { shape }) => sum + samples * elementCount(shape), 0);

/** Cuts the array of a worker's answer into the outputs of its shards. */
function cutOutputs(
  batch: EvaluationBatch,
  sizes: readonly number[],
  results: readonly ShardOutcome[],
  flat: Float32Array,
): ShardOutputs[] {
  const starts = startsOf(sizes);
  let end = 0;
  return results.map((outcome) => {
    const [start, count] = [batch.start + starts[outcome.shard]!, sizes[outcome.shard]!];
    const values = flat.subarray(end, (end += outputLength(outcome, count)));
    return { start, count, forms: outcome.outputs!, values };
  });
}

/** The recipe's evaluation for a batch, with the name and the split that it has in the run. */
function specOf(
  { evaluations }: Pick<Recipe, 'evaluations'>,
  plan: Pick<Plan, 'evaluate'>,
  { evaluation }: EvaluationBatch,
): Pick<EvaluationSpec, 'name' | 'summarize'> & { readonly split?: string } {
  const spec = evaluations![indexInRecipe(plan, evaluation)]!;
  const isValidation = plan.evaluate?.validates === true && evaluation === 0;
  return isValidation ? { ...spec, name: validationName, split: validationName } : spec;
}

export function createEvaluation(
  recipe: Pick<Recipe, 'evaluations' | 'isFromScript' | 'infers'>,
  heldOut: Pick<HeldOut, 'at' | 'until' | 'scoreQuality' | 'takeOutputs'>,
  plan: Pick<Plan, 'run' | 'evaluate' | 'totalSteps' | 'phases'>,
) {
  let batch: EvaluationBatch;
  let outcomes: (ShardOutcome | undefined)[] = [];
  let totals: Record<string, Total> = {};
  /** The totals before the samples of classes that the model lacks, if there are such samples. */
  let totalsOfKnown: Record<string, Total> | undefined;
  /** The features of the real and of the generated images, while `quality` is under way. */
  let features: readonly [Float32Array, Float32Array] | undefined;
  /** The results of the evaluation's `ranking` so far, by first sample: a shard may be computed again. */
  const ranked = new Map<number, ShardOutputs>();
  const takeOutputs = (shard: ShardOutputs): void =>
    recipe.infers === 'outputs'
      ? heldOut.takeOutputs!(shard)
      : void ranked.set(shard.start, { ...shard, values: shard.values.slice() });
  let sizes: number[] = [];
  let starts: number[] = [];
  const until = (next: EvaluationBatch | undefined): Promise<void> | undefined =>
    next && heldOut.until(next);
  return {
    begin(next: EvaluationBatch): void {
      batch = next;
      outcomes = [];
      sizes = evaluationShardSizes(batch, plan.run);
      starts = startsOf(sizes);
      if (batch.beginsUnknownClasses) totalsOfKnown = { ...totals };
      if (batch.start > 0) return;
      [totals, totalsOfKnown, features] = [{}, undefined, undefined];
      ranked.clear();
      if (indexInRecipe(plan, batch.evaluation) !== qualityIndex(recipe)) return;
      const length = plan.evaluate!.evaluations[batch.evaluation]!.samples * qualityFeatures;
      features = [new Float32Array(length), new Float32Array(length)];
    },
    /** The lengths of the arrays in a worker's answer for these shards. */
    answerLengths(results: readonly ShardOutcome[]): number[] {
      if (results[0]?.outputs !== undefined)
        return [results.reduce((sum, each) => sum + outputLength(each, sizes[each.shard]!), 0)];
      if (features === undefined) return [];
      return results.map(({ shard }) => 2 * sizes[shard]! * qualityFeatures);
    },
    /**
     * Copies what the evaluation reads of these shards' samples to `memory`, in shard order, and
     * returns those bytes.
     */
    samples(shards: readonly number[], memory: Uint8Array): Uint8Array {
      const ranges = shards.map((shard) => ({
        start: starts[shard]!,
        end: starts[shard]! + sizes[shard]!,
      }));
      return heldOut.at(batch).gather(ranges, memory);
    },
    accept(results: readonly ShardOutcome[], flats: readonly Float32Array[] = []): void {
      for (const outcome of results) outcomes[outcome.shard] = outcome;
      if (results[0]?.outputs !== undefined)
        return cutOutputs(batch, sizes, results, flats[0]!).forEach(takeOutputs);
      for (const [index, flat] of flats.entries()) {
        const offset = (batch.start + starts[results[index]!.shard]!) * qualityFeatures;
        features![0].set(flat.subarray(0, flat.length / 2), offset);
        features![1].set(flat.subarray(flat.length / 2), offset);
      }
    },
    /**
     * Adds the metrics of a batch to those of the evaluation. Returns the evaluation's results with
     * the last batch.
     */
    complete(isLast: boolean, step: number): EvaluationLine | undefined {
      const all = outcomes as ShardOutcome[];
      const batches = batch.hasWholeBatches
        ? all.map((outcome, shard) => [[outcome], [sizes[shard]!]] as const)
        : [[all, sizes] as const];
      for (const name of Object.keys(all[0]!.metrics))
        for (const [shards, counts] of batches)
          totals[name] = addBatch(recipe, shards, counts, name, totals[name]);
      if (!isLast) return undefined;
      const samples = batch.start + batch.count;
      if (features !== undefined) {
        const metrics = heldOut.scoreQuality!(...features);
        return { step, evaluation: qualityName, split: 'train', samples, metrics };
      }
      const spec = specOf(recipe, plan, batch);
      const { name, split = 'test' } = spec;
      const metrics = { ...summaryOf(spec, meansOf(totals)), ...scoreRanking(ranked.values()) };
      const ofKnown = totalsOfKnown && summaryOf(spec, meansOf(totalsOfKnown));
      return { step, evaluation: name, split, samples, metrics: noBetterThan(ofKnown, metrics) };
    },
    /**
     * Resolves when the samples of the first evaluation batch due at this point are in memory;
     * undefined if none are awaited.
     */
    untilFirst: (cursor: Cursor): Promise<void> | undefined => until(firstEvaluation(plan, cursor)),
    until,
  };
}

type Metrics = EvaluationLine['metrics'];

const meansOf = (totals: Readonly<Record<string, Total>>): Metrics =>
  Object.fromEntries(
    Object.entries(totals).map(([metric, total]) => [metric, meanOfTotal(total, NaN)]),
  );

/**
 * Samples of a class that the model lacks must not make a metric better, as they would a cross-entropy,
 * for which their one-hot row is all zeros. Such a metric is that of the other samples.
 */
function noBetterThan(ofKnown: Metrics | undefined, ofAll: Metrics): Metrics {
  const worse = Object.entries(ofAll).map(([name, value]) => {
    const [known = value, order] = [ofKnown?.[name], orderOfMetric(name)];
    const isBetter = order === 'min' ? value < known : order === 'max' && value > known;
    return [name, isBetter ? known : value] as const;
  });
  return Object.fromEntries(worse);
}

/** The metrics that an evaluation reports. Throws `recipe-invalid` if its `summarize` fails. */
function summaryOf(
  { name, summarize }: Pick<EvaluationSpec, 'name' | 'summarize'>,
  means: EvaluationLine['metrics'],
): EvaluationLine['metrics'] {
  if (summarize === undefined) return means;
  try {
    const metrics = Object.entries(summarize(means));
    // A summary has the limits of `metrics`, since each entry becomes a time series.
    const isMetric = ([metric, value]: [string, unknown]): boolean =>
      /^[A-Za-z]\w{0,63}$/.test(metric) && typeof value === 'number';
    if (metrics.length > 0 && metrics.length <= 32 && metrics.every(isMetric))
      return Object.fromEntries(metrics);
    throw new Error(
      'it must return an object of 1 to 32 numbers, with names of letters, digits and _',
    );
  } catch (cause) {
    throw new LockstepError(
      'recipe-invalid',
      `Evaluation '${name}': summarize failed: ${(cause as Error).message}.`,
      { cause },
    );
  }
}
