/** Refuses flags for evaluations that do not suit the recipe. */
import { judgedMetric, LockstepError, type Recipe } from '@lockstep/shared';
import type { Options } from '../options/option-table.ts';
import type { PreparedRun } from './plan.ts';

/** Returns the name of a network whose learning rate follows evaluations (`reduceOnPlateau`). */
export function findPlateauNetwork({ optimizers }: Recipe): string | undefined {
  return Object.keys(optimizers).find((name) => optimizers[name]!.reduceOnPlateau !== undefined);
}

/**
 * Refuses to train if a learning rate depends on evaluations (`reduceOnPlateau`) and the run has
 * none.
 */
export function checkEvaluated({ recipe, plan: { run } }: PreparedRun): void {
  const reduced = findPlateauNetwork(recipe);
  if (reduced === undefined || run.evaluateEvery !== undefined) return;
  throw new LockstepError(
    'usage',
    `The learning rate of ${reduced} follows an evaluation (reduceOnPlateau): say how often there is one with --evaluate-every STEPS.`,
  );
}

/** Refuses `--evaluate-every` and `--keep-best` if the recipe lacks such evaluations. */
export function checkEvaluationFlags(
  { name, evaluations = [] }: Recipe,
  { evaluateEvery, keepBest }: Pick<Options, 'evaluateEvery' | 'keepBest'>,
  isNew: boolean,
): void {
  if (evaluateEvery === undefined) return;
  const names = evaluations.map((each) => each.name);
  const advice =
    'Leave out --evaluate-every, or add them to the recipe (docs/reference/recipes.md).';
  if (names.length === 0)
    throw new LockstepError('usage', `The recipe '${name}' declares no evaluations. ${advice}`);
  // Names of metrics are only known after an evaluation. A resumed run may have gone on without its
  // metric, and is not refused.
  const wanted = isNew && keepBest !== undefined ? judgedMetric(keepBest)?.evaluation : undefined;
  if (wanted === undefined || names.includes(wanted)) return;
  throw new LockstepError(
    'usage',
    `--keep-best ${keepBest}: the recipe '${name}' has no such evaluation. It has ${names.join(', ')}.`,
  );
}
