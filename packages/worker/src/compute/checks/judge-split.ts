/**
 * Decides whether a recipe's batches may be split into shards. A loss is split only if it is proved to
 * be a mean over independent samples (`../means`). Where that proof is lacking, made-up samples may give a
 * counterexample, without which no evaluation is refused and no earlier run loses its shards.
 */
import {
  dataInputsOf,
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
import { type Proof, proveSplit, type Subject } from '../means/prove-split.ts';
import type { Networks, WeightsByNetwork } from '../recipe/recipe-functions.ts';
import { createRecipeRunner, type RecipeRunner } from '../recipe/recipe-runner.ts';
import { areMeansOfShards, findFunctionOfMeans } from '../recipe/shard-means.ts';
import { fixedWeights } from './fixed-weights.ts';

export interface Verdict {
  readonly split: Split;
  /** A warning of a metric that is logged for each step, and is no mean. */
  readonly remark?: string | undefined;
}

type JudgedRun = Pick<RunSettings, 'batchSize' | 'shardCount' | 'bases' | 'privacy'>;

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
): Promise<Verdict> {
  return judgeRecipe(backend, await findRecipe(run.recipe, recipeFile), run);
}

/** Throws `recipe-invalid` for a function that one shard would not make right either. */
export async function judgeRecipe(
  backend: Backend,
  given: Recipe,
  run: JudgedRun,
): Promise<Verdict> {
  const { tf, lazyZeros = (shape) => tf.zeros([...shape]) } = backend;
  const recipe = withAugmentation(given);
  useRepairs(tf);
  const networks = {
    ...(await buildNetworks(tf, recipe, { isPrivate: run.privacy !== undefined }, backend)),
    ...(await openBases(tf, run.bases, recipe.bases, undefined, lazyZeros)),
  };
  const zeros = zerosFor(networks, lazyZeros);
  const judged: Judged = {
    recipe,
    run,
    prove: (subject) =>
      proveSplit(backend, { tf, recipe, networks }, zeros, subject, run.batchSize, run.shardCount),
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
  };
  try {
    const verdict = await judgePhases(judged);
    await checkEvaluations(judged, verdict.split);
    return verdict;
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

async function judgePhases({ recipe, run, prove, compute }: Judged): Promise<Verdict> {
  let split: Split = {};
  let remark: string | undefined;
  for (const [index, phase] of recipe.phases.entries()) {
    // A private phase is computed sample by sample, whatever its shards are.
    const isPrivate = run.privacy !== undefined && dataInputsOf(recipe, phase).length > 0;
    if (phase.isPerShard === true || isPrivate) continue;
    const { obstacles, causes } = prove({ phase: index });
    const subject = subjectOf(recipe, `phase '${phase.name}'`);
    // `model.fit` broadcasts in the same way.
    if (causes['loss'] === 'broadcast' && !recipe.isFromScript)
      refuseBroadcast(subject, obstacles['loss']!);
    const metrics = Object.keys(obstacles).filter((name) => name !== 'loss');
    // A script's callbacks act on its metrics, which must be those of `model.fit`.
    const unproved = ['loss', ...(recipe.isFromScript ? metrics : [])].find(
      (name) => obstacles[name] !== undefined,
    );
    const odd = metrics.find((name) => causes[name] === 'functionOfMean');
    if (odd !== undefined && !recipe.isFromScript && run.shardCount > 1)
      remark ??= `${subject}: metric '${odd}' is not a mean over samples, so the log has its average over shards. Return the mean itself.`;
    if (unproved === undefined || split.isDisproved) continue;
    const what = unproved === 'loss' ? 'the loss' : `the metric '${unproved}'`;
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
  return split.obstacle === undefined ? { split, remark } : { split };
}

/** Refuses an evaluation whose average over shards and batches would not be its value for all samples. */
async function checkEvaluations({ recipe, prove, compute }: Judged, split: Split): Promise<void> {
  // A loss that compares samples is evaluated in the same way, which no mean could express.
  if (recipe.isFromScript || recipe.phases.some(({ isPerShard }) => isPerShard === true)) return;
  for (const [index, { name, inputs }] of (recipe.evaluations ?? []).entries()) {
    const { obstacles, causes } = prove({ evaluation: index });
    const subject = subjectOf(recipe, `evaluation '${name}'`);
    const unproved = Object.keys(obstacles).filter((metric) => obstacles[metric] !== undefined);
    const pairing = unproved.find((metric) => causes[metric] === 'broadcast');
    if (pairing !== undefined) refuseBroadcast(subject, obstacles[pairing]!);
    let metric = unproved.find((each) => causes[each] === 'functionOfMean');
    // Beside a loss that needs the whole batch, metrics may compare the samples of a batch too.
    if (metric === undefined && unproved.length > 0 && split.obstacle === undefined)
      metric =
        unproved.find((each) => obstacles[each]!.startsWith('it is a sum')) ??
        (await compute((runner, weights) =>
          findFunctionOfMeans(recipe, inputs, halfSamples, runner.evaluation(index, weights)),
        ));
    if (metric !== undefined)
      throw new LockstepError(
        'recipe-invalid',
        `${subject}: metric '${metric}' is not a mean over samples, so its average over batches would be wrong. Return means, and take their root, logarithm or ratio in summarize, as in summarize: ({ mse }) => ({ rmse: Math.sqrt(mse) }). For a mean over only some samples, give their number as weight. If it compares samples, as a contrastive loss does, give the phase isPerShard: true: docs/reference/recipes.md.`,
      );
  }
}

function refuseBroadcast(subject: string, obstacle: string): never {
  throw new LockstepError(
    'recipe-invalid',
    `${subject}: ${obstacle}. Make both [n], with tf.squeeze(x, [1]). If pairs are meant, give the phase isPerShard: true.`,
  );
}
