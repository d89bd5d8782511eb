/**
 * Recipe functions, and what they get. The coordinator sends it to the workers, so all machines
 * make the same recipe.
 */
import { sha256 } from '../numbers/sha256.ts';
import { invalidRecipe } from './invalid-recipe.ts';
import type { Needs } from './needs.ts';
import type { RecipeArguments, Recipe, Settings } from './recipe.ts';
import type { RecipeFunction } from './define-recipe.ts';

/**
 * Returns what a recipe function gets: a description of the data, and the settings, from their
 * defaults and its needs.
 */
export type Give = (
  settings: Settings,
  needs: Needs | undefined,
) => RecipeArguments | Promise<RecipeArguments>;

export function mnistArguments(settings: Settings): RecipeArguments {
  return {
    data: {
      image: { shape: [28, 28, 1], range: [0, 1] },
      label: { shape: [], dtype: 'int32', classes: 10 },
    },
    real: { shape: [28, 28, 1], range: [0, 1] },
    samples: 60_000,
    settings,
  };
}

export function isRecipeFunction(value: unknown): value is RecipeFunction {
  return typeof value === 'function';
}

/**
 * The settings of a recipe function: its defaults, changed by `--set` arguments such as 'width=64'.
 * Throws `recipe-invalid`.
 */
export function settingsOf(defaults: Settings, set: readonly string[], subject: string): Settings {
  const settings: Record<string, Settings[string]> = { ...defaults };
  for (const argument of set) {
    const end = argument.indexOf('=');
    const name = argument.slice(0, Math.max(0, end));
    const value = argument.slice(end + 1);
    if (!Object.hasOwn(defaults, name)) {
      const names = Object.entries(defaults).map(
        ([known, defaultValue]) => `${known}=${defaultValue}`,
      );
      const has = names.length === 0 ? 'no settings' : `the settings ${names.join(', ')}`;
      throw invalidRecipe(
        `--set ${argument}: ${subject} has ${has}${end < 0 ? '; a setting is given as NAME=VALUE' : ''}.`,
      );
    }
    const fallback = defaults[name]!;
    const parsed = parseAs(fallback, value);
    if (parsed === undefined) {
      const kind = typeof fallback === 'boolean' ? 'true or false' : 'a number';
      throw invalidRecipe(`--set ${argument}: this setting takes ${kind}, such as ${fallback}.`);
    }
    settings[name] = parsed;
  }
  return settings;
}

/**
 * Parses the value of a setting as the type of its default, `defaultValue`; undefined if it is not of this
 * type.
 */
function parseAs(defaultValue: Settings[string], text: string): Settings[string] | undefined {
  if (typeof defaultValue === 'string') return text;
  if (typeof defaultValue === 'boolean')
    return text === 'true' ? true : text === 'false' ? false : undefined;
  return text.trim() === '' || !Number.isFinite(Number(text)) ? undefined : Number(text);
}

/**
 * Calls a recipe function and returns its recipe. Throws `recipe-invalid`; `lineOf` finds the line
 * in the recipe's file.
 */
export function recipeFor(
  make: RecipeFunction,
  args: RecipeArguments,
  subject: string,
  lineOf: (error: unknown) => string = () => '',
): Recipe {
  let lacksBase = false;
  // Not enumerable: a function may go through all that it is given.
  const watched =
    args.base === undefined
      ? Object.defineProperty({ ...args }, 'base', { get: () => void (lacksBase = true) })
      : args;
  try {
    const recipe = make(watched);
    for (const [name, spec] of Object.entries(recipe.data ?? {}) as [string, unknown][])
      if (spec === undefined) throw new Error(`the data's field '${name}' is undefined`);
    return recipe;
  } catch (error) {
    const message = (error instanceof Error ? error.message : String(error))
      .split('\n')[0]!
      .replace(/\.$/, '');
    const advice =
      'The recipe reads `base`: name a pretrained model that has a config.json, with --init-from hf:OWNER/NAME or a folder';
    if (lacksBase && error instanceof TypeError)
      throw invalidRecipe(`${subject} failed${lineOf(error)}: ${message}. ${advice}.`, error);
    const fields = Object.entries(args.data).map(([name, { shape }]) =>
      shape.length === 0 ? name : `${name} (${shape.join(' x ')})`,
    );
    throw invalidRecipe(
      `${subject} failed for this data${lineOf(error)}: ${message}. The data has ${fields.join(', ') || 'no fields'}.`,
      error,
    );
  }
}

/**
 * The hash of a recipe that a function made: of the function's own hash, and its arguments in any
 * order.
 */
export function hashWith(hash: string, args: unknown): string {
  return sha256(`${hash} given ${JSON.stringify(sorted(args))}`);
}

/** The hash of the recipe that the function in a file makes of `args`. */
export function hashWithArguments(fileHash: string, args: RecipeArguments): string {
  return hashWith(fileHash, { ...args, data: withoutCounts(args.data) });
}

/**
 * The fields of data as a hash covers them. The number of samples in each class is left out: the
 * data's own hash covers it, and a repeat of a run that lacks it has the same recipe.
 */
export function withoutCounts(data: Readonly<Record<string, object>>): Record<string, object> {
  return Object.fromEntries(
    Object.entries(data).map(([name, spec]) => [name, { ...spec, counts: undefined }]),
  );
}

function sorted(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(sorted);
  if (typeof value !== 'object' || value === null) return value;
  const entries = Object.entries(value).toSorted(([left], [right]) => (left < right ? -1 : 1));
  return Object.fromEntries(entries.map(([name, each]) => [name, sorted(each)]));
}
