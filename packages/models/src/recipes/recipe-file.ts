/**
 * Loads the recipe that `--recipe` names, and computes its hash, which coordinator and workers
 * compare: each machine loads its own copy.
 */
import { extname } from 'node:path';
import { pathToFileURL } from 'node:url';
import {
  checkNeeds,
  checkRecipe,
  type Give,
  mnistArguments,
  hashWithArguments,
  invalidRecipe,
  isRecipeFunction,
  type Needs,
  type Recipe,
  recipeFor,
  type RecipeArguments,
  type RecipeFunction,
  type Settings,
} from '@lockstep/shared';
import { evaluated, evaluateModules, lineOf } from './evaluate-modules.ts';
import { withFixedConstants, withFixedRandom } from './fixed-random.ts';
import { copyOf } from './recipe-copy.ts';
import { readRecipeModules, type RecipeModules } from './recipe-modules.ts';
import { placeOf } from './script-places.ts';
import { builtInHash } from './built-in-hash.ts';
import { gans } from '../families/gan/index.ts';

export interface LoadedRecipe {
  readonly recipe: Recipe;
  /**
   * SHA-256 of all files of the recipe and of what a recipe function got; for built-in recipes, see
   * `builtInHash`.
   */
  readonly hash: string;
  /** Absolute path of the recipe's file; undefined for built-in recipes. */
  readonly file?: string;
  /** The code that was loaded from files. */
  readonly code?: RecipeFiles;
  /**
   * Arguments of the recipe function: a description of the data, and settings. Undefined if the
   * recipe is not made by a function.
   */
  readonly given?: RecipeArguments;
}

/** The code of a recipe with all that it imports, as it was read. */
export interface RecipeFiles extends Pick<RecipeModules, 'hashOfBytes'> {
  /** SHA-256 of the code alone, without the arguments of a recipe function. */
  readonly hash: string;
  /** The recipe's own file, without those that it imports. */
  readonly ownBytes: Uint8Array;
  /** The files of a copy that loads anywhere, by their paths in it. The recipe is the last. */
  readonly files: ReadonlyMap<string, Uint8Array>;
  /** Whether the code of any file, comments aside, has this name or string. */
  mentions(name: string): boolean;
}

/**
 * A recipe that is found and not yet made, since a recipe function first says what it needs of the
 * data.
 */
export interface RecipeDefinition {
  /** The defaults of its settings. Undefined for a recipe that is no function. */
  readonly settings: Settings | undefined;
  readonly needs: Needs | undefined;
  /**
   * Calls a recipe function, by default for MNIST, and checks the recipe. Throws `recipe-invalid`.
   */
  make(args?: RecipeArguments): LoadedRecipe;
}

/** Whether `--recipe` names a file, and no built-in recipe. */
export function isRecipePath(nameOrFile: string): boolean {
  return /[/\\]/.test(nameOrFile) || extname(nameOrFile) !== '';
}

/** Reads the files of a recipe, and runs none of them. Throws `recipe-invalid`. */
export async function readRecipeFiles(path: string): Promise<RecipeFiles> {
  return toRecipeFiles(await readRecipeModules(path));
}

function toRecipeFiles({ modules, hash, hashOfBytes }: RecipeModules): RecipeFiles {
  const mentions = (name: string): boolean => modules.some(({ code }) => code.mentions(name));
  return { hash, hashOfBytes, ownBytes: modules.at(-1)!.bytes, files: copyOf(modules), mentions };
}

/**
 * Finds a built-in recipe by its name, or a file by its path, which has a slash or an extension.
 * Throws `recipe-invalid`.
 */
export async function openRecipe(nameOrFile: string): Promise<RecipeDefinition> {
  return isRecipePath(nameOrFile) ? fromFile(nameOrFile) : fromBuiltIn(nameOrFile);
}

/** Finds a recipe as `openRecipe` does, and makes it. */
export async function loadRecipe(
  nameOrFile: string,
  give: Give = mnistArguments,
): Promise<LoadedRecipe> {
  const definition = await openRecipe(nameOrFile);
  return definition.make(
    definition.settings && (await give(definition.settings, definition.needs)),
  );
}

async function fromBuiltIn(name: string): Promise<RecipeDefinition> {
  // Most runs train a GAN, and then load no other family.
  const found = Object.hasOwn(gans.recipes, name)
    ? (gans.recipes[name] as Recipe | RecipeFunction)
    : (await import('../families/index.ts')).builtIn(name);
  const subject = `Recipe '${name}'`;
  const { settings, needs } = isRecipeFunction(found) ? found : {};
  const make = (args?: RecipeArguments): LoadedRecipe => {
    if (!isRecipeFunction(found))
      return { recipe: checkRecipe(found, subject), hash: builtInHash(found) };
    const given = args ?? mnistArguments(found.settings);
    const recipe = checkRecipe(recipeFor(found, given, subject), subject);
    return { recipe, hash: builtInHash(recipe, given.settings), given };
  };
  return { settings, needs, make };
}

async function fromFile(path: string): Promise<RecipeDefinition> {
  const read = await readRecipeModules(path);
  const { modules, hash } = read;
  const code = toRecipeFiles(read);
  const { file, subject } = modules.at(-1)!;
  const { exported, hasMadeWeights } = await evaluateModules(modules);
  const call = (makeRecipe: RecipeFunction, args: RecipeArguments): unknown =>
    withFixedRandom('recipeFunction', 0, () =>
      recipeFor(makeRecipe, args, subject, (error) => lineOf(error, pathToFileURL(file).href)),
    );
  const checked = (made: unknown, args?: RecipeArguments): Recipe => {
    const recipe = checkRecipe(made, subject);
    if (!hasMadeWeights) return recipe.isFromScript ? recipe : withFixedConstants(recipe);
    return withFreshModels(recipe, async () => {
      const again = (await evaluateModules(modules)).exported;
      return withFixedConstants((isRecipeFunction(again) ? call(again, args!) : again) as Recipe);
    });
  };
  if (exported === undefined)
    throw invalidRecipe(`${subject} has no default export: end it with 'export default { ... }'.`);
  if (!isRecipeFunction(exported)) {
    const loaded = { recipe: checked(exported), hash, file, code };
    return { settings: undefined, needs: undefined, make: () => loaded };
  }
  const settings = exported.settings ?? {};
  const make = (args = mnistArguments(settings)): LoadedRecipe => {
    const recipe = checked(call(exported, args), args);
    return { recipe, hash: hashWithArguments(hash, args), file, code, given: args };
  };
  return { settings, needs: checkNeeds(exported, subject), make };
}

/**
 * A worker builds a network several times, and notes how its weights are made. So a model that a
 * file builds outside of any function comes from running the files again.
 */
function withFreshModels(recipe: Recipe, load: () => Promise<Recipe>): Recipe {
  const networks = Object.keys(recipe.networks).map((name) => {
    const build: Recipe['networks'][string] = async (tf) => (await load()).networks[name]!(tf);
    return [name, build];
  });
  return { ...recipe, networks: Object.fromEntries(networks) as Recipe['networks'] };
}

/**
 * The place in a recipe that an error comes from: file and line of the innermost call, such as
 * 'patterns.ts:48'.
 */
export function recipePlace(error: unknown): string | undefined {
  return placeInFrames([error instanceof Error ? (error.stack ?? '') : '']);
}

/** The place of the first of these lines of a stack trace that is in a recipe. */
export function placeInFrames(frames: readonly string[]): string | undefined {
  for (const [, url = '', line] of frames.join('\n').matchAll(/(file:\/\/[^\s()]+?):(\d+):\d+/g))
    if (evaluated.has(url)) return placeOf(url, Number(line));
  return undefined;
}

/** The place of a character in the source of a function. Undefined if no recipe has that source. */
export function placeOfSource(source: string, offset = 0): string | undefined {
  for (const [url, text] of [...evaluated].toReversed()) {
    const start = text.indexOf(source);
    if (start >= 0) return placeOf(url, text.slice(0, start + offset).split('\n').length);
  }
  return undefined;
}

/**
 * Says where in a recipe an error comes from, as a part of a sentence: ' in patterns.ts:48', or ''.
 */
export function whereIn(error: unknown): string {
  const location = recipePlace(error);
  return location === undefined ? '' : ` in ${location}`;
}
