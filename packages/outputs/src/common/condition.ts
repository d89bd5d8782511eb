/** Turns `--class` and `--prompt` into the condition for a recipe's `generate`. */
import { mediumOf } from '@lockstep/data/media';
import {
  type CaptionSpec,
  closestNames,
  conditionClasses,
  conditionOf,
  type DataClass,
  findClass,
  hasSamples,
  LockstepError,
  type Logger,
  msg,
  nameFirst,
  option,
  type Recipe,
  tokensOf,
  type UserMessage,
  type Wanted,
  wordsOf,
} from '@lockstep/shared';
import type { TrainedModel } from './trained-model.ts';

/**
 * Returns the class or caption of all samples, or undefined if each row of the grid has its own.
 * Throws `usage` for one that the model has not learned.
 */
export function readCondition(
  recipe: Recipe,
  {
    class: className,
    prompt,
  }: { readonly class?: string | undefined; readonly prompt?: string | undefined },
  log: Logger,
  model?: Pick<TrainedModel, 'settings' | 'isFineTuned'>,
): Wanted | undefined {
  const { classes: learned, captions } = conditionOf(recipe);
  // Data without classes counts as one class, which has no name.
  const classes = learned?.classes === 1 && learned.names === undefined ? undefined : learned;
  const refuse = (name: string, what: string, other: UserMessage | undefined): never => {
    throw new LockstepError(
      'usage',
      msg`${option(name)}: the recipe '${recipe.name}' was trained on ${mediumOf(recipe)?.medium.nouns.sample ?? 'image'}s without ${what}. ${other === undefined ? 'Drop it' : msg`Use ${other}`}.`,
    );
  };
  if (className !== undefined) {
    if (classes === undefined)
      return refuse('class', 'classes', captions && msg`${option('prompt')} 'TEXT'`);
    if (prompt === undefined)
      return readClass(
        className,
        conditionClasses(recipe, model?.settings.recipe.given),
        model?.isFineTuned === true,
        log,
      );
  }
  if (prompt === undefined) return undefined;
  if (captions === undefined)
    return refuse('prompt', 'captions', classes && option({ class: 'NAME' }));
  return encodeCaption(prompt, captions);
}

/** A prompt means the same without these words. */
const articles = ['a', 'an', 'the'];

/** Turns a --prompt into a caption's tokens. Throws `usage` for words that the model has not learned. */
function encodeCaption(prompt: string, captions: CaptionSpec): readonly number[] {
  const words = wordsOf(prompt);
  const known = words.filter((word) => captions.names.includes(word));
  const unknown = words.filter(
    (word) => !known.includes(word) && (known.length === 0 || !articles.includes(word)),
  );
  if (unknown.length === 0) return tokensOf(words, captions);
  const near = [
    ...new Set(unknown.flatMap((word) => closestNames(word, captions.names.slice(1)).slice(0, 2))),
  ];
  const guess = near.length === 0 ? '' : ` Similar words that it knows: ${near.join(', ')}.`;
  const rest =
    known.length === 0
      ? ''
      : msg` To draw the rest, give ${option('prompt')} "${known.join(' ')}".`;
  throw new LockstepError(
    'usage',
    msg`${option('prompt')} ${JSON.stringify(prompt)}: the model has not learned ${unknown.join(', ')}.${guess}${rest}`,
  );
}

/** Returns the index of the class that --class means. Throws `usage`. */
function readClass(
  typed: string,
  classes: readonly DataClass[],
  isFineTuned: boolean,
  log: Logger,
): number {
  const found = findClass(classes, typed);
  const names = classes.filter(hasSamples).map(({ name }) => name);
  const areIndices = names.every((name, index) => name === String(index));
  const known = `Its classes are ${areIndices ? `0 to ${names.length - 1}` : nameFirst(names, 32)}.`;
  if (found === undefined)
    throw new LockstepError(
      'usage',
      msg`${option({ class: typed })}: the model has no such class. ${known}`,
    );
  if (!hasSamples(found) && !isFineTuned)
    throw new LockstepError(
      'usage',
      msg`${option({ class: typed })}: the run has no training samples of this class. ${known}`,
    );
  if (found.name !== typed) log.info(`--class ${typed} is the class '${found.name}'.`);
  if (!hasSamples(found))
    log.warn(
      `--class ${typed}: the run has no training samples of this class, so the model has only what is left of it from --init-from. ${known}`,
    );
  return found.index;
}
