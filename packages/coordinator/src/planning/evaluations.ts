/** Refuses flags for evaluations that do not suit the recipe. */
import { hasTestSplit, planData } from '@lockstep/data/core';
import {
  canScoreQuality,
  judgedMetric,
  LockstepError,
  msg,
  namesQuality,
  option,
  qualityMetrics,
  qualityName,
  type Recipe,
  validationName,
} from '@lockstep/shared';
import type { Options } from '../options/option-table.ts';
import type { PlannedEvaluation } from '../training/data/held-out.ts';
import type { PreparedRun, RunPlan } from './plan.ts';

/** The evaluations of a run in their order, without `quality`. */
export function listEvaluations(
  { evaluations = [] }: Recipe,
  { validation }: Pick<RunPlan, 'validation'>,
): readonly PlannedEvaluation[] {
  if (validation === undefined) return evaluations;
  return [
    { ...evaluations[0]!, name: validationName, split: 'train', readsValidation: true },
    ...(validation.hasOthers ? evaluations : []),
  ];
}

/** Returns the name of a network whose learning rate follows evaluations (`reduceOnPlateau`). */
export function findPlateauNetwork({ optimizers }: Recipe): string | undefined {
  return Object.keys(optimizers).find((name) => optimizers[name]!.reduceOnPlateau !== undefined);
}

/**
 * Refuses to train if a learning rate depends on evaluations (`reduceOnPlateau`) and the run has
 * none.
 */
export function checkEvaluated({ recipe, plan: { run, withholdsScores } }: PreparedRun): void {
  const reduced = findPlateauNetwork(recipe);
  if (reduced === undefined || run.evaluateEvery !== undefined || withholdsScores) return;
  throw new LockstepError(
    'usage',
    `The learning rate of ${reduced} follows an evaluation (reduceOnPlateau): set the interval of evaluations with --evaluate-every STEPS.`,
  );
}

export type EvaluationFlags = Pick<
  Options,
  'evaluateEvery' | 'qualityImages' | 'keepBest' | 'epsilon'
>;

/** Whether flags ask for the evaluation `quality`, of a recipe and a run that can have it. */
export function asksForQuality(
  recipe: Recipe,
  { evaluateEvery, qualityImages, keepBest, epsilon }: EvaluationFlags,
): boolean {
  if (!canScoreQuality(recipe) || epsilon !== undefined) return false;
  if (qualityImages !== undefined) return qualityImages > 0;
  const hasNoOther = (recipe.evaluations ?? []).length === 0;
  return (
    (keepBest !== undefined && namesQuality(keepBest)) ||
    (evaluateEvery !== undefined && hasNoOther)
  );
}

/** A sentence for the log, if the data limits a run's scores, or options rest without them. */
export function describeScores(
  { evaluateEvery, keepBest, qualityImages }: EvaluationFlags,
  { plan, dataset }: PreparedRun,
  isResumed: boolean,
): string | undefined {
  if (plan.withholdsScores)
    return 'This run is not evaluated, since its model has trained on the held-out samples. --keep-best, --patience and reduceOnPlateau have no effect.';
  if (qualityImages === 0 && !plan.evaluates && (evaluateEvery ?? keepBest) !== undefined)
    return isResumed
      ? 'With --quality-images 0 nothing is evaluated any more. The best checkpoint so far is kept.'
      : 'With --quality-images 0 nothing is evaluated.';
  return plan.qualityImages > 0 && plan.qualityImages === dataset.count
    ? `fid and coverage compare ${dataset.count} generated images with as many real ones, which are all that the data has.`
    : undefined;
}

/** Whether `--keep-best` has no evaluations to choose from. */
export function lacksInterval(
  { keepBest, qualityImages }: EvaluationFlags,
  { evaluates, withholdsScores }: Pick<RunPlan, 'evaluates' | 'withholdsScores'>,
  isResumed: boolean,
): boolean {
  // The flags with which a run began stay in its config.json when its scores are turned off.
  return (
    keepBest !== undefined && !evaluates && !withholdsScores && !(isResumed && qualityImages === 0)
  );
}

/** Refuses `--patience` or `--keep-best` without the flags that they need, and names all at once. */
export async function checkBestFlags(
  { recipe, plan }: PreparedRun,
  flags: EvaluationFlags & Pick<Options, 'patience'>,
  isResumed: boolean,
): Promise<void> {
  const lacksMetric = flags.patience !== undefined && plan.bestMetric === undefined;
  if (!lacksMetric && !lacksInterval(flags, plan, isResumed)) return;
  const readsHeldOut = recipe.evaluations !== undefined;
  if (!readsHeldOut && !canScoreQuality(recipe))
    throw new LockstepError(
      'usage',
      `The recipe '${recipe.name}' declares no evaluations. Leave out --patience, or add them to the recipe (docs/reference/recipes.md).`,
    );
  const needsInterval = readsHeldOut && !plan.evaluates;
  const needsSplit = needsInterval && !(await hasTestSplit(await planData(plan.request)));
  const missing = option({
    ...(lacksMetric && { keepBest: readsHeldOut ? 'METRIC' : 'fid' }),
    ...(needsInterval && { evaluateEvery: 'epoch' }),
    ...(needsSplit && { holdOut: 0.1 }),
  });
  const problem = lacksMetric
    ? msg`${option('patience')} requires ${option('keepBest')}`
    : msg`${option('keepBest')} requires ${option('evaluateEvery')}`;
  // The names of a recipe's metrics are known only after an evaluation.
  const metrics =
    lacksMetric && readsHeldOut
      ? ' METRIC is one that the evaluations log, such as loss, accuracy, or error for a number of a table.'
      : '';
  throw new LockstepError('usage', msg`${problem}: add ${missing}.${metrics}`);
}

/** Refuses flags for evaluations that the run lacks. */
export function checkEvaluationFlags(recipe: Recipe, flags: EvaluationFlags, isNew: boolean): void {
  const { name, evaluations = [] } = recipe;
  const { evaluateEvery, qualityImages = 0, keepBest, epsilon } = flags;
  const refuse = (sentence: string): never => {
    throw new LockstepError('usage', sentence);
  };
  const hasQuality = asksForQuality(recipe, flags);
  if (qualityImages > 0 && !hasQuality)
    refuse(
      `--quality-images scores generated images, and the recipe '${name}' has none to score. Drop the flag.`,
    );
  if (evaluateEvery === undefined && keepBest === undefined) return;
  // The flags with which a run began stay in its config.json when its scores are turned off.
  // The file of --config may have an interval too.
  const isUnscored = flags.qualityImages === 0 && canScoreQuality(recipe);
  if (isUnscored && (!isNew || keepBest === undefined)) return;
  const names = [...evaluations.map((each) => each.name), ...(hasQuality ? [qualityName] : [])];
  const flag = evaluateEvery === undefined ? '--keep-best' : '--evaluate-every';
  if (names.length === 0) {
    const lack = `The recipe '${name}' declares no evaluations`;
    if (!canScoreQuality(recipe))
      refuse(`${lack}. Leave out ${flag}, or add them to the recipe (docs/reference/recipes.md).`);
    refuse(
      epsilon === undefined
        ? `${lack}, and --quality-images 0 turns off the scores of its images. Leave out either --quality-images 0 or --keep-best, also in the file of --config.`
        : `${lack}, and scores of its images would read the training data without noise. Leave out ${flag} in a private run.`,
    );
  }
  if (keepBest === undefined) return;
  // Names of a recipe's metrics are only known after an evaluation. A resumed run may have gone on
  // without its metric, and is not refused.
  if (!isNew) return;
  const wanted = judgedMetric(keepBest)?.evaluation;
  const mayValidate = wanted === validationName && recipe.earlyStopping !== undefined;
  if (wanted !== undefined && !names.includes(wanted) && !mayValidate)
    refuse(
      `--keep-best ${keepBest}: the recipe '${name}' has no such evaluation. It has ${names.join(', ')}.`,
    );
  if (evaluations.length === 0 && !namesQuality(keepBest))
    refuse(
      `--keep-best ${keepBest}: the recipe '${name}' has no such metric. It has ${qualityMetrics.join(', ')}.`,
    );
}
