/** Learning rates that follow an evaluation (`reduceOnPlateau`), or a change by the user. */
import type { Failure, Recipe, RunSettings } from '@lockstep/shared';
import { valuesAfter } from '../../options/changes.ts';
import type { Plan } from '../core/plan.ts';
import type { EvaluationLine } from './evaluation.ts';
import type { Model } from './model.ts';

/**
 * Lowers learning rates whose metric has stopped getting better. Returns sentences for people, and
 * an error if the metric is missing.
 */
export function lowerRates(
  model: Model,
  { evaluations = [], optimizers }: Pick<Recipe, 'evaluations' | 'optimizers'>,
  { evaluateEvery }: Pick<RunSettings, 'evaluateEvery'>,
  line: EvaluationLine,
): { readonly sentences: readonly string[]; readonly refusal?: Failure } {
  const sentences: string[] = [];
  // The evaluation before the first step, of the weights from --init-from, must not influence
  // training.
  if (line.step === 0) return { sentences };
  // The evaluation at the end counts only if a longer run would have it too.
  if (evaluateEvery === undefined || line.step % evaluateEvery > 0) return { sentences };
  for (const { name, optimizer } of model.values()) {
    const { plateau, rateAt } = optimizer;
    if (plateau === undefined) continue;
    const { metric, patience = 10 } = optimizers[name]!.reduceOnPlateau!;
    if (plateau.take(line)) {
      const rate = Number(rateAt!(line.step).toPrecision(3));
      const waited = patience === 1 ? 'An evaluation' : `${patience} evaluations in a row`;
      sentences.push(
        `${waited} brought no better ${metric}: the learning rate of ${name} is lowered to ${rate}.`,
      );
    }
    if (line.evaluation === evaluations.at(-1)?.name && !plateau.hasJudged()) {
      const reason = `The learning rate of ${name} follows the metric ${metric} (reduceOnPlateau), but no evaluation of the recipe reports that metric. Name a reported metric, and start a new run.`;
      return { sentences, refusal: { code: 'recipe-invalid', reason } };
    }
  }
  return { sentences };
}

/** Gives the optimizers the learning rate that the run's changes have set after so many steps. */
export function changeRates(
  model: Model,
  { changes, networksSpanningRun = [] }: Pick<Plan, 'changes' | 'networksSpanningRun'>,
  completedSteps: number,
): void {
  if (changes === undefined || changes.length === 0) return;
  const values = valuesAfter(changes, completedSteps);
  const { learningRate, learningRateFactor = 1, scheduleSteps } = values;
  if (scheduleSteps !== undefined)
    for (const name of networksSpanningRun)
      model.get(name)!.optimizer.setScheduleSteps(scheduleSteps);
  for (const { optimizer, initialRate } of model.values())
    optimizer.setLearningRate((learningRate ?? initialRate) * learningRateFactor);
}
