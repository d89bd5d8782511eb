import { commandFor, LockstepError, shellWord } from '@lockstep/shared';
import type { RunDescription } from './trained-model.ts';

/**
 * Throws `usage` for a recipe that `sample` or `evaluate` cannot use. `output` says what it
 * generates, and is undefined if it has no `generate`.
 */
export function refuseCommand({ recipe, path }: RunDescription, output: string | undefined): never {
  const why = output === undefined ? 'has no generate' : `generates ${output}`;
  const advice =
    output === undefined && recipe.evaluations !== undefined
      ? `To measure it on held-out data, use '${commandFor('coordinator')} evaluate'.${(recipe.predict ?? recipe.describe) ? ` To answer for new samples: ${commandFor('coordinator')} predict --run-dir ${shellWord(path)} --data PATH` : ''}`
      : 'Give --run-dir a run that does.';
  throw new LockstepError(
    'usage',
    `The recipe '${recipe.name}' generates no images: it ${why}. ${advice}`,
  );
}
