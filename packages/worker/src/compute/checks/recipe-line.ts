/** Points the errors of the compiler, which knows no recipe, at the line that has caused them. */
import { LockstepError, msg, type Recipe, stepName } from '@lockstep/shared';
import { ReadWhileRecorded, RecordingsDiffer } from '@lockstep/tensorflow';
import { sourceLineOf } from '../../networks/subjects.ts';
import type { StateWatch } from '../recipe/state-watch.ts';

/** `what`: the function of the recipe that has failed. Other errors are returned as they are. */
export function withRecipeLine(
  error: LockstepError,
  recipe: Recipe,
  what: string,
  watch: StateWatch,
): LockstepError {
  const explanation = [error, error.cause]
    .map((cause) => {
      if (cause instanceof RecordingsDiffer) return watch.explain(what);
      return cause instanceof ReadWhileRecorded ? explainRead(cause, recipe) : undefined;
    })
    .find((each) => each !== undefined);
  return explanation === undefined
    ? error
    : new LockstepError(error.code, msg`${error.structured} ${explanation}`, { cause: error });
}

function explainRead(error: ReadWhileRecorded, recipe: Recipe): string | undefined {
  const line = sourceLineOf(recipe, error);
  if (line === '') return undefined;
  const ofStep = recipe.phases.some(({ inputs }) => inputs.includes(stepName))
    ? ' To skip steps, give the phase every or from.'
    : '';
  return `The value is read${line}. To see a value, return it among the metrics.${ofStep}`;
}
