/**
 * Decides whether a recipe's batches may be split into shards. A loss is split only if it is proved to
 * be a mean over independent samples (`../sample-flow`). Where that proof is lacking, made-up samples may give a
 * counterexample, without which no metric is refused or left out, and no earlier run loses its shards.
 */
import {
  LockstepError,
  maximumSentence,
  type Recipe,
  type RunSettings,
  type Split,
  type Tensor,
  withAugmentation,
} from '@lockstep/shared';
import { type Backend, useRepairs } from '@lockstep/tensorflow';
import { openBases } from '../../networks/base.ts';
import { buildNetworks } from '../../networks/networks.ts';
import { subjectOf } from '../../networks/subjects.ts';
import { findRecipe } from '../find-recipe.ts';
import { lossName } from '../inputs/tensors.ts';
import { type Proof, proveSplit, type Subject } from '../sample-flow/prove-split.ts';
import type { Model, Networks, WeightsByNetwork } from '../recipe/recipe-functions.ts';
import { createRecipeRunner, type RecipeRunner } from '../recipe/recipe-runner.ts';
import { areMeansOfShards, findFunctionsOfMeans, type MeansOf } from '../recipe/shard-means.ts';
import { averagesShards } from '../recipe/weigh-by-counts.ts';
import { fixedWeights } from './fixed-weights.ts';

type JudgedRun = NonNullable<Model['run']> & Pick<RunSettings, 'bases' | 'isNew'>;

interface Judged {
  readonly recipe: Recipe;
  readonly run: JudgedRun;
  readonly prove: (subject: Subject) => Proof;
  /** Calls a function that computes with made-up weights. */
  readonly compute: <Result>(
    search: (runner: RecipeRunner, weights: WeightsByNetwork) => Promise<Result>,
  ) => Promise<Result>;
}

/** Samples in each half of a batch that may be a counterexample. */
const halfSamples = 4;

/** Judges a run's recipe. It is loaded anew, so that tracing leaves nothing in the one that trains. */
export async function judgeSplit(
  backend: Backend,
  run: RunSettings,
  recipeFile: string | undefined,
): Promise<Split> {
  return judgeRecipe(backend, await findRecipe(run.recipe, recipeFile), run);
}

/**
 * Throws `recipe-invalid` for a broadcast to pairs, for a second softmax, and for an evaluation whose
 * reported value would be wrong.
 */
export async function judgeRecipe(backend: Backend, given: Recipe, run: JudgedRun): Promise<Split> {
  const { tf, jit } = backend;
  const lazyZeros = jit?.lazyZeros ?? ((shape: readonly number[]) => tf.zeros([...shape]));
  const recipe = withAugmentation(given);
  useRepairs(tf);
  const networks = {
    ...(await buildNetworks(tf, recipe, { isPrivate: run.privacy !== undefined }, jit)),
    ...(await openBases(tf, run.bases, recipe.bases, { standIn: lazyZeros })),
  };
  const zeros = zerosFor(networks, lazyZeros);
  const judgedAs = (run: JudgedRun): Judged => ({
    recipe,
    run,
    prove: (subject) =>
      proveSplit(
        backend,
        { tf, recipe, networks, run },
        zeros,
        subject,
        run.batchSize,
        run.shardCount,
      ),
    async compute(search) {
      const runner = createRecipeRunner(backend, recipe, networks, run.batchSize, { run });
      const weights = fixedWeights({ networks, backend });
      try {
        return await search(runner, weights);
      } finally {
        runner.dispose();
        tf.dispose(Object.values(weights).flat());
      }
    },
  });
  try {
    const judged = judgedAs(run);
    const proofs = provePhases(judged);
    const split = await judgePhases(judged, proofs);
    await checkEvaluations(judged, split);
    return (await judgeSums(judged, proofs, judgedAs)) ?? split;
  } finally {
    tf.dispose(Object.values(zeros).flat());
    for (const network of Object.values(networks)) network.dispose();
  }
}

function zerosFor(
  networks: Networks,
  make: (shape: readonly number[]) => Tensor,
): WeightsByNetwork {
  return Object.fromEntries(
    Object.entries(networks).map(([name, { frozen = [], manifest }]) => {
      const parameters = [...manifest.parameters, ...(manifest.state?.parameters ?? [])];
      return [
        name,
        [...frozen.map((each) => each.clone()), ...parameters.map(({ shape }) => make(shape))],
      ];
    }),
  );
}

/** The proofs of the phases that need one, by their indices. */
type Proofs = ReadonlyMap<number, Proof>;

function provePhases(judged: Judged): Proofs {
  const { recipe, prove } = judged;
  const needed = [...recipe.phases.entries()].filter(([, phase]) => averagesShards(judged, phase));
  return new Map(needed.map(([phase]) => [phase, prove({ phase })]));
}

/**
 * A loss such as sum / 32 is a mean, once each shard divides it by its share of the batch. So the results
 * that may be sums are divided in that way, and proved again. Undefined if that splits no further loss.
 */
async function judgeSums(
  { recipe, run }: Judged,
  proofs: Proofs,
  judgedAs: (run: JudgedRun) => Judged,
): Promise<Split | undefined> {
  // Beside a regularizer, the obstacle of a sum is their addition.
  const sums = [...proofs].flatMap(([index, { causes }]) =>
    Object.keys(causes)
      .filter((name) => (name === lossName ? isOfTotals(causes[name]) : causes[name] === 'sum'))
      .map((result) => ({ phase: recipe.phases[index]!.name, result })),
  );
  if (run.shardCount === 1 || !sums.some(({ result }) => result === lossName)) return undefined;
  const judged = judgedAs({ ...run, sums });
  const again = provePhases(judged);
  if ([...again.values()].some(({ obstacles }) => obstacles[lossName])) return undefined;
  // An evaluation that is no mean needs whole batches. Those of a script get them.
  const evaluations = recipe.isFromScript ? [] : (recipe.evaluations ?? []);
  const isMean = (_: unknown, evaluation: number): boolean =>
    !Object.values(judged.prove({ evaluation }).obstacles).some(Boolean);
  if (!evaluations.every(isMean)) return undefined;
  const split = await judgePhases(judged, again);
  return split.obstacle === undefined ? { ...split, sums } : undefined;
}

async function judgePhases(judged: Judged, proofs: Proofs): Promise<Split> {
  const { recipe, run, compute } = judged;
  let split: Split = {};
  for (const [index, proof] of proofs) {
    const phase = recipe.phases[index]!;
    const { obstacles, causes } = proof;
    const subject = subjectOf(recipe, `phase '${phase.name}'`);
    // `model.fit` broadcasts in the same way.
    if (causes[lossName] === 'broadcast' && !recipe.isFromScript)
      refuseBroadcast(subject, obstacles[lossName]!);
    if (proof.secondActivation !== undefined && run.isNew === true)
      throw new LockstepError(
        'recipe-invalid',
        `${subject}: the loss takes logits, but gets the result of a ${proof.secondActivation}. With that activation twice, the model would learn slowly. Remove it from the last layer, and apply it where you predict.`,
      );
    const metrics = Object.keys(obstacles).filter((name) => name !== lossName);
    // A script's callbacks act on its metrics, which must be those of `model.fit`.
    const unproved = [lossName, ...(recipe.isFromScript ? metrics : [])].find(
      (name) => obstacles[name] !== undefined,
    );
    if (unproved === undefined || split.isDisproved) continue;
    const what = unproved === lossName ? 'the loss' : `the metric '${unproved}'`;
    const obstacle = `${subject}: ${what} is not known to be a mean over samples, since ${obstacles[unproved]!.slice(0, maximumSentence / 4)}.`;
    // A script has no earlier run.
    const isDisproved =
      !recipe.isFromScript &&
      !(await compute((runner, weights) =>
        areMeansOfShards(recipe, phase.inputs, halfSamples, runner.loss(index, weights)),
      ));
    if (isDisproved) split = { obstacle, isDisproved };
    else if (split.obstacle === undefined) split = { obstacle };
  }
  if (split.obstacle !== undefined || run.shardCount === 1) return split;
  const unreported = await findUnreported(judged, proofs);
  return unreported.length === 0 ? split : { unreported };
}

/** Finds the metrics of phases whose average over shards would not be their value for the batch. */
async function findUnreported(
  judged: Judged,
  proofs: Proofs,
): Promise<NonNullable<Split['unreported']>> {
  const unreported = [];
  for (const [index, proof] of proofs) {
    const { name: phase, inputs } = judged.recipe.phases[index]!;
    const metrics = await findNoMeans(judged, proof, inputs, (runner, weights) =>
      runner.metrics(index, weights),
    );
    for (const metric of metrics) {
      const reason = proof.obstacles[metric]!.slice(0, maximumSentence / 4);
      unreported.push({ phase, metric, reason });
    }
  }
  return unreported;
}

/** Whether a result is no mean only because it is a sum, or a function of a mean. */
const isOfTotals = (cause: Proof['causes'][string]): boolean =>
  cause === 'functionOfMean' || cause === 'sum';

const hasFunctionOfMean = (cause: Proof['causes'][string]): boolean =>
  cause === 'functionOfMean' || cause === 'mixed';

/** Names the metrics that their trace, or else a counterexample, shows to be no means. */
async function findNoMeans(
  { recipe, compute }: Judged,
  { obstacles, causes }: Proof,
  inputs: readonly string[],
  meansOf: (runner: RecipeRunner, weights: WeightsByNetwork) => MeansOf,
): Promise<string[]> {
  const unproved = Object.keys(obstacles).filter((name) => obstacles[name] !== undefined);
  const shown = unproved.filter(
    (name) => hasFunctionOfMean(causes[name]) || causes[name] === 'sum',
  );
  if (shown.length === unproved.length) return shown;
  const found = await compute((runner, weights) =>
    findFunctionsOfMeans(recipe, inputs, halfSamples, meansOf(runner, weights)),
  );
  const disproved = found.filter(
    (name) => unproved.includes(name) || causes[lossName] === 'untraceable',
  );
  return [...new Set([...shown, ...disproved])];
}

/** Refuses an evaluation whose average over shards and batches would not be its value for all samples. */
async function checkEvaluations(judged: Judged, split: Split): Promise<void> {
  const { recipe, prove } = judged;
  if (recipe.isFromScript || recipe.evaluations === undefined) return;
  const perShard = recipe.phases.flatMap(({ isPerShard }, phase) =>
    isPerShard === true ? [prove({ phase }).causes[lossName]] : [],
  );
  // Beside a loss that compares samples, metrics may do that too, which no mean could express.
  const mayCompare =
    split.obstacle !== undefined ||
    perShard.some((cause) => cause !== undefined && !isOfTotals(cause));
  for (const [index, { name, inputs }] of recipe.evaluations.entries()) {
    const proof = prove({ evaluation: index });
    const { obstacles, causes } = proof;
    const subject = subjectOf(recipe, `evaluation '${name}'`);
    const unproved = Object.keys(obstacles).filter((metric) => obstacles[metric] !== undefined);
    const pairing = unproved.find((metric) => causes[metric] === 'broadcast');
    if (pairing !== undefined && !perShard.includes('broadcast'))
      refuseBroadcast(subject, obstacles[pairing]!);
    const [metric] = mayCompare
      ? unproved.filter((each) => hasFunctionOfMean(causes[each]))
      : await findNoMeans(judged, proof, inputs, (runner, weights) =>
          runner.evaluation(index, weights),
        );
    if (metric === undefined) continue;
    const reason = (obstacles[metric] ?? obstacles[lossName]!).slice(0, maximumSentence / 4);
    throw new LockstepError(
      'recipe-invalid',
      `${subject}: metric '${metric}' is not a mean over samples, since ${reason}. So its average over batches would be wrong. Return means, and take their root, logarithm or ratio in summarize, as in summarize: ({ mse }) => ({ rmse: Math.sqrt(mse) }). For a mean over only some samples, give their number as weight. A metric may compare samples only beside a loss that does, such as a contrastive one: docs/reference/recipes.md.`,
    );
  }
}

function refuseBroadcast(subject: string, obstacle: string): never {
  throw new LockstepError(
    'recipe-invalid',
    `${subject}: ${obstacle}. Make both [n], with tf.squeeze(x, [1]). If pairs are meant, make the [n] a row of [1, n], with tf.expandDims(x, 0).`,
  );
}
