import { commandFor, LockstepError, type Recipe } from '@lockstep/shared';

/**
 * Throws `usage` for a recipe that `sample` or `evaluate` cannot use. `output` says what it
 * generates, and is undefined if it has no `generate`.
 */
export function refuseCommand(recipe: Recipe, output: string | undefined): never {
  const why = output === undefined ? 'has no generate' : `generates ${output}`;
  const advice =
    output === undefined && recipe.evaluations !== undefined
      ? `To measure it on held-out data, train it with --evaluate-every epoch, and with --hold-out 0.1 if the data has no test split.${(recipe.predict ?? recipe.describe) ? ` '${commandFor('coordinator')} predict --data PATH' answers for new samples.` : ''}`
      : 'Give --run-dir a run that does.';
  throw new LockstepError(
    'usage',
    `The recipe '${recipe.name}' generates no images: it ${why}. ${advice}`,
  );
}
