/** Calls the functions of a recipe, and checks what they return. */
import {
  type Apply,
  type EditSource,
  LockstepError,
  type Phase,
  type PhaseResult,
  pictureGenerator,
  realName,
  type Recipe,
  type RunSettings,
  stepName,
  type Tensor,
  type Tf,
} from '@lockstep/shared';
import type { PhaseInputs } from '@lockstep/tensorflow';
import type { Network, Weights } from '../../networks/networks.ts';
import type { ForwardPass } from '../../networks/pass.ts';
import { subjectOf } from '../../networks/subjects.ts';
import type { StateWatch } from './state-watch.ts';
import { lossName, withWeight } from '../inputs/tensors.ts';
import { recipeNames } from '@lockstep/models/core';
import { watchLookups } from './watch-lookups.ts';

export type Networks = Readonly<Record<string, Network>>;
export type WeightsByNetwork = Readonly<Record<string, Weights>>;
/**
 * Most metrics that a loss or an evaluation may return: more than any needs, and each becomes a
 * time series.
 */
const maximumMetrics = 32;
const metricName = /^[A-Za-z][A-Za-z0-9_]{0,63}$/;

export interface Model {
  readonly tf: Tf;
  readonly recipe: Recipe;
  readonly networks: Networks;
  readonly watch?: StateWatch | undefined;
  /** Without it, no result is weighted by a count that it divides by. */
  readonly run?: Pick<RunSettings, 'batchSize' | 'shardCount' | 'privacy' | 'sums'> | undefined;
}

export function whereIs(
  recipe: Recipe,
  kind: 'phase' | 'evaluation',
  { name }: { readonly name: string },
): string {
  return subjectOf(recipe, `${kind} '${name}'`);
}

export function applyAll(
  networks: Networks,
  weights: WeightsByNetwork,
  pass: ForwardPass,
): Record<string, Apply> {
  return Object.fromEntries(
    Object.entries(networks).map(([name, network]) => [
      name,
      network.withWeights(weights[name]!, pass),
    ]),
  );
}

const ofRecipeFunctions = new WeakSet<object>();

/** Whether an error has come out of a function of the recipe. A stack trace may be too short to show it. */
export const isOfRecipeFunction = (error: unknown): boolean =>
  ofRecipeFunctions.has(error as object);

/**
 * Calls a function of the recipe with these inputs. If it fails and has read one that it is not
 * given, the error names it: TF.js's own says only that something is null.
 */
function callWith<Result>(
  { tf, recipe, watch, networks: built }: Model,
  what: string,
  networks: Record<string, Apply>,
  inputs: Readonly<Record<string, Tensor>>,
  call: (context: never) => Result,
  remedy = "add it to the function's inputs",
): Result {
  const context = { tf, networks, ...inputs };
  const absent = new Set<string>();
  // Not enumerable: a function may go through all that it is given.
  for (const name of [
    realName,
    stepName,
    ...Object.keys(recipe.data ?? {}),
    ...Object.keys(recipe.inputs),
  ])
    if (!Object.hasOwn(context, name))
      Object.defineProperty(context, name, { get: () => void absent.add(name) });
  try {
    // The recipe names its inputs, and the types of an arbitrary recipe cannot know them.
    const own = (): Result => call(context as never);
    const run =
      recipe.isFromScript || recipeNames.includes(recipe.name)
        ? own
        : () => watchLookups(tf, built, what, own);
    return watch === undefined ? run() : watch.call(what, inputs, run);
  } catch (thrown) {
    const error = typeof thrown === 'string' ? new Error(thrown) : thrown;
    if (error instanceof Error) ofRecipeFunctions.add(error);
    if (absent.size > 0 && error instanceof Error && !(error instanceof LockstepError))
      error.message = `${error.message.replace(/\.$/, '')}. The function reads '${[...absent].join("', '")}', which it is not given: ${remedy}`;
    throw error;
  }
}

export function callLoss(
  model: Model,
  phase: Phase,
  networks: Record<string, Apply>,
  inputs: PhaseInputs['inputs'],
): PhaseResult & { readonly predictions?: Tensor } {
  const { tf, recipe } = model;
  const fail = failAt(whereIs(recipe, 'phase', phase));
  const returned = callWith(
    model,
    `phase '${phase.name}'`,
    networks,
    inputs,
    (context: Parameters<Phase['loss']>[0]) => phase.loss(context),
  ) as PhaseResult | Tensor | undefined;
  const written = returned instanceof tf.Tensor ? { loss: returned } : returned;
  // With a weight, only the recipe knows what to divide by.
  const result = written?.weight === undefined ? withMeans(tf, written, inputs) : written;
  if (!isScalar(tf, result?.loss))
    fail(
      'its loss function must return a float32 scalar, such as tf.mean(...), or { loss } with one, and must not be async',
    );
  checkStats(tf, result?.metrics ?? {}, result?.weight, fail);
  return withSums(model, phase, inputs, result!);
}

/** Divides the run's `sums` by the shard's share, so that their average over the shards is their total. */
function withSums(
  { tf, run }: Model,
  phase: Phase,
  inputs: PhaseInputs['inputs'],
  written: PhaseResult,
): PhaseResult {
  const own = run?.sums?.filter((each) => each.phase === phase.name) ?? [];
  if (own.length === 0) return written;
  const count = inputs[phase.inputs.find((name) => name !== stepName)!]!.shape[0];
  const asMean = (name: string, value: Tensor): Tensor =>
    own.some(({ result }) => result === name) ? tf.mul(value, run!.batchSize / count) : value;
  const metrics = Object.entries(written.metrics ?? {}).map(
    ([name, value]) => [name, asMean(name, value)] as const,
  );
  return { ...written, loss: asMean(lossName, written.loss), metrics: Object.fromEntries(metrics) };
}

/**
 * Averages each value that has one number for each sample, as the losses and metrics of Keras do,
 * also in `metrics`. All else stays as it is.
 */
function withMeans<Values>(tf: Tf, values: Values, inputs: PhaseInputs['inputs']): Values {
  if (values instanceof tf.Tensor) {
    const count = Object.values(inputs).find(({ rank }) => rank > 0)?.shape[0];
    const isPerSample = values.shape[0] === count && values.size === count;
    return (isPerSample ? tf.mean(tf.cast(values, 'float32')) : values) as Values;
  }
  if (values?.constructor !== Object) return values;
  const entries = Object.entries(values);
  return Object.fromEntries(
    entries.map(([name, each]) => [name, withMeans(tf, each, inputs)]),
  ) as Values;
}

export function callMetrics(
  model: Model,
  index: number,
  networks: Record<string, Apply>,
  inputs: Record<string, Tensor>,
): Record<string, Tensor> {
  const { tf, recipe } = model;
  const spec = recipe.evaluations![index]!;
  const fail = failAt(whereIs(recipe, 'evaluation', spec));
  type Context = Parameters<typeof spec.metrics>[0];
  const what = `evaluation '${spec.name}'`;
  const returned: unknown = callWith(model, what, networks, inputs, (context: Context) =>
    spec.metrics(context),
  );
  const metrics = spec.weight === undefined ? withMeans(tf, returned, inputs) : returned;
  if (
    typeof metrics !== 'object' ||
    metrics === null ||
    metrics instanceof Promise ||
    Object.keys(metrics).length === 0
  )
    fail(
      'its metrics function must return an object of float32 scalars, such as { accuracy }, and must not be async',
    );
  const weight = spec.weight && callWith(model, what, networks, inputs, spec.weight.bind(spec));
  checkStats(tf, metrics as object, weight, fail);
  return withWeight(metrics as Record<string, Tensor>, weight);
}

/** Calls the `ranking` of an evaluation. Both results are float32. */
export function callRanking(
  model: Model,
  index: number,
  networks: Record<string, Apply>,
  inputs: Record<string, Tensor>,
): Record<'scores' | 'positives', Tensor> {
  const { tf, recipe } = model;
  const spec = recipe.evaluations![index]!;
  const what = `the ranking of evaluation '${spec.name}'`;
  const { scores, positives }: Record<string, unknown> = {
    ...callWith(model, what, networks, inputs, spec.ranking!.bind(spec)),
  };
  const count = Object.values(inputs)[0]!.shape[0];
  if (
    !(scores instanceof tf.Tensor && positives instanceof tf.Tensor) ||
    scores.shape[0] !== count ||
    scores.shape.join() !== positives.shape.join()
  )
    return failAt(whereIs(recipe, 'evaluation', spec))(
      'its ranking must return { scores, positives }: two tensors of one shape, [n] or [n, classes]',
    );
  return { scores: tf.cast(scores, 'float32'), positives: tf.cast(positives, 'float32') };
}

type Fail = (problem: string) => never;

function failAt(where: string): Fail {
  return (problem) => {
    throw new LockstepError('recipe-invalid', `${where}: ${problem}.`);
  };
}

function isScalar(tf: Tf, value: unknown): boolean {
  return value instanceof tf.Tensor && value.rank === 0 && value.dtype === 'float32';
}

function checkStats(tf: Tf, metrics: object, weight: unknown, fail: Fail): void {
  const entries: [string, unknown][] = Object.entries(metrics);
  if (entries.length > maximumMetrics)
    fail(`the function returns ${entries.length} metrics, and the limit is ${maximumMetrics}`);
  for (const [name, metric] of entries) {
    if (!metricName.test(name))
      fail(
        `metric '${name.slice(0, 64)}' needs a name of 1 to 64 letters, digits or _, starting with a letter`,
      );
    if (!isScalar(tf, metric))
      fail(`metric '${name}' must be a float32 scalar, such as tf.mean(...)`);
  }
  if (weight !== undefined && !isScalar(tf, weight))
    fail("the 'weight' that it returns must be a float32 scalar, such as tf.sum(mask)");
}

/** Calls the recipe's `generate`, or with a `source` its `edit`. */
export function callGenerate(
  model: Model,
  networks: Record<string, Apply>,
  inputs: Record<string, Tensor>,
  source?: EditSource,
): unknown {
  const { recipe } = model;
  return callWith(
    model,
    'generate',
    networks,
    inputs,
    source === undefined
      ? pictureGenerator(recipe)!
      : (context: never) => recipe.edit!(context, source),
    'it gets only the noise, and the field that conditionedOn names',
  );
}
