/** Turns `--class` and `--prompt` into the condition for a recipe's `generate`. */
import { mediumOf } from '@lockstep/data';
import {
  type CaptionSpec,
  type ClassSpec,
  closestNames,
  conditionOf,
  LockstepError,
  type Logger,
  nameFirst,
  type Recipe,
  tokensOf,
  type Wanted,
  wordsOf,
} from '@lockstep/shared';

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
): Wanted | undefined {
  const { classes: learned, captions } = conditionOf(recipe);
  // Data without classes counts as one class, which has no name.
  const classes = learned?.classes === 1 && learned.names === undefined ? undefined : learned;
  const refuse = (flag: string, what: string, advice: string): never => {
    throw new LockstepError(
      'usage',
      `${flag}: the recipe '${recipe.name}' has learned ${mediumOf(recipe)?.medium.nouns.sample ?? 'image'}s without ${what}. ${advice}`,
    );
  };
  if (className !== undefined) {
    if (classes === undefined)
      return refuse(
        '--class',
        'classes',
        captions === undefined ? 'Drop it.' : "Use --prompt 'TEXT'.",
      );
    if (prompt === undefined) return findClass(className, classes);
  }
  if (prompt === undefined) return undefined;
  if (captions === undefined)
    return refuse('--prompt', 'captions', classes === undefined ? 'Drop it.' : 'Use --class NAME.');
  return encodeCaption(prompt, captions, log);
}

/**
 * Turns a --prompt into a caption's tokens. Warns of words that the model has not learned, and
 * throws `usage` if it has learned none.
 */
function encodeCaption(prompt: string, captions: CaptionSpec, log: Logger): readonly number[] {
  const words = wordsOf(prompt);
  const unknown = words.filter((word) => !captions.names.includes(word));
  const near = [
    ...new Set(unknown.flatMap((word) => closestNames(word, captions.names.slice(1)).slice(0, 2))),
  ];
  const guess = near.length === 0 ? '' : ` Similar words that it knows: ${near.join(', ')}.`;
  const sentence = `--prompt ${JSON.stringify(prompt)}: the model has not learned ${unknown.join(', ')}.${guess}`;
  if (words.length > 0 && unknown.length === words.length)
    throw new LockstepError('usage', sentence);
  if (unknown.length > 0) log.warn(`${sentence} It uses the other words.`);
  return tokensOf(words, captions);
}

function findClass(wanted: string, { names = [], classes }: ClassSpec): number {
  const exact = names.indexOf(wanted);
  // macOS stores accents as separate characters.
  const plain = (name: string): string => name.normalize('NFC').toLowerCase();
  const found = exact >= 0 ? exact : names.findIndex((name) => plain(name) === plain(wanted));
  if (found >= 0) return found;
  if (/^\d+$/.test(wanted) && Number(wanted) < classes) return Number(wanted);
  const known = names.length > 0 ? nameFirst(names, 32) : `0 to ${classes - 1}`;
  throw new LockstepError(
    'usage',
    `--class ${wanted}: the model has no such class. Its classes are ${known}.`,
  );
}
