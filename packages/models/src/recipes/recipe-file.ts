/**
 * Loads the recipe that `--recipe` names, and computes its hash, which coordinator and workers
 * compare: each machine loads its own copy.
 *
 * Each file is read once, so that the hash is that of the code which runs: modules are imported
 * from data: URLs instead of their files, and CommonJS is compiled by `compileFunction`. Stack
 * traces show the names of the files.
 */
import { extname, relative } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { compileFunction } from 'node:vm';
import {
  checkNeeds,
  checkRecipe,
  type Give,
  mnistArguments,
  hashWith,
  hashWithArguments,
  invalidRecipe,
  isRecipeFunction,
  LockstepError,
  type Needs,
  type Recipe,
  recipeFor,
  type RecipeArguments,
  type RecipeFunction,
  type Settings,
} from '@lockstep/shared';
import * as authoring from './authoring.ts';
import { copyOf } from './recipe-copy.ts';
import {
  linkedText,
  readRecipeModules,
  type RecipeModule,
  type RecipeModules,
} from './recipe-modules.ts';
import { importable, rule, whereHint } from './recipe-source.ts';
import { areDefaults, builtInHash } from './built-in-hash.ts';
import { loadBuiltIn } from '../families/load-built-in.ts';

export interface LoadedRecipe {
  readonly recipe: Recipe;
  /**
   * SHA-256 of all files of the recipe and of what a recipe function got; for built-in recipes, see
   * `builtInHash`.
   */
  readonly hash: string;
  /**
   * The hashes that stored runs of the same recipe may have instead of `hash`, if a file had other
   * line ends or another encoding.
   */
  readonly formerHashes?: readonly string[];
  /** SHA-256 of the recipe's own file, if it has several: Lockstep 0.1.0 stored only this one. */
  readonly ownHash?: string;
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
export interface RecipeFiles {
  /** SHA-256 of the code alone, without the arguments of a recipe function. */
  readonly hash: string;
  /** The hashes that stored runs may have for this code, `hash` among them. */
  readonly knownHashes: readonly string[];
  /** The files of a copy that loads anywhere, by their paths in it. The recipe is the last. */
  readonly files: ReadonlyMap<string, Uint8Array>;
}

/**
 * The most characters in the URLs of a recipe's modules together. The URL of a file contains those
 * of the files that it imports.
 */
const maximumLinkedLength = 16 * 1024 * 1024;
/**
 * The module that recipes get when they import Lockstep: authoring.ts from the sources,
 * authoring.js from dist.
 */
const authoringUrl = new URL(
  `authoring${extname(new URL(import.meta.url).pathname)}`,
  import.meta.url,
).href;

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

function toRecipeFiles({ modules, hash, formerHashes, ownHash }: RecipeModules): RecipeFiles {
  return { hash, knownHashes: [hash, ...formerHashes, ownHash], files: copyOf(modules) };
}

/**
 * Finds a built-in recipe by its name, or a file by its path, which has a slash or an extension.
 * Throws `recipe-invalid`.
 */
export async function openRecipe(nameOrFile: string): Promise<RecipeDefinition> {
  if (isRecipePath(nameOrFile)) return fromFile(nameOrFile);
  const found = await loadBuiltIn(nameOrFile);
  const { settings, needs } = isRecipeFunction(found) ? found : {};
  return { settings, needs, make: (args) => makeBuiltIn(nameOrFile, found, args) };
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

/** Checks a built-in recipe, or makes it from its function, and computes its hash. */
export function makeBuiltIn(
  name: string,
  found: Recipe | RecipeFunction,
  args?: RecipeArguments,
): LoadedRecipe {
  const subject = `Recipe '${name}'`;
  if (!isRecipeFunction(found))
    return { recipe: checkRecipe(found, subject), hash: builtInHash(found) };
  const gets = args ?? mnistArguments(found.settings);
  const recipe = checkRecipe(recipeFor(found, gets, subject), subject);
  const own = builtInHash(recipe, gets.settings);
  const hash = areDefaults(name, gets.settings, found.settings)
    ? own
    : hashWith(own, gets.settings);
  return { recipe, hash, given: gets };
}

async function fromFile(path: string): Promise<RecipeDefinition> {
  const read = await readRecipeModules(path);
  const { modules, hash, formerHashes, ownHash } = read;
  const code = toRecipeFiles(read);
  const { file, subject } = modules.at(-1)!;
  const exported = await evaluate(modules);
  if (exported === undefined)
    throw invalidRecipe(`${subject} has no default export: end it with 'export default { ... }'.`);
  if (!isRecipeFunction(exported)) {
    const loaded = {
      recipe: checkRecipe(exported, subject),
      hash,
      formerHashes,
      ...(modules.length === 1 ? {} : { ownHash }),
      file,
      code,
    };
    return { settings: undefined, needs: undefined, make: () => loaded };
  }
  const settings = exported.settings ?? {};
  const make = (args = mnistArguments(settings)): LoadedRecipe => {
    const made = recipeFor(exported, args, subject, (error) =>
      lineOf(error, pathToFileURL(file).href),
    );
    const hashes = {
      hash: hashWithArguments(hash, args),
      formerHashes: formerHashes.map((each) => hashWithArguments(each, args)),
    };
    return { recipe: checkRecipe(made, subject), ...hashes, file, code, given: args };
  };
  return { settings, needs: checkNeeds(exported, subject), make };
}

/**
 * The files of a recipe as modules for a browser, by file name. The recipe is called `name`, and
 * imports Lockstep from `lockstepUrl`.
 */
export async function recipeModules(
  file: string,
  name: string,
  lockstepUrl: string,
): Promise<{ readonly texts: ReadonlyMap<string, string>; readonly hash: string }> {
  const { modules, hash } = await readRecipeModules(file);
  const last = modules.at(-1)!;
  const names = new Map(
    modules.map((module, index) => [module.file, module === last ? name : `${index + 1}-${name}`]),
  );
  const urlOf = (imported: string | undefined): string =>
    imported === undefined ? lockstepUrl : `./${names.get(imported)}`;
  const texts = new Map(
    modules.map((module) => [names.get(module.file)!, linkedText(module, urlOf)]),
  );
  if (!last.code.isModule) {
    const head = `import * as lockstep from '${lockstepUrl}';\nconst module = {};\n((module, exports, require) => {`;
    texts.set(
      name,
      `${head}${texts.get(name)}\n})(module, {}, () => lockstep);\nexport default module.exports;\n`,
    );
  }
  return { texts, hash };
}

/**
 * Runs the files of a recipe in order, so that errors name the right one. Resolves with the default
 * export of the last.
 */
async function evaluate(modules: readonly RecipeModule[]): Promise<unknown> {
  const urls = urlsOf(modules);
  let exported: unknown;
  for (const module of modules) {
    const { file, subject, code } = module;
    const name = pathToFileURL(file).href;
    evaluated.set(name, code.pieces.join(''));
    try {
      const isCommonJs = !code.isModule && module === modules.at(-1);
      exported = isCommonJs
        ? evaluateCommonJs(code.pieces.join(''), name, subject)
        : ((await import(urls.get(file)!)) as { default?: unknown }).default;
    } catch (error) {
      throw error instanceof LockstepError ? error : failure(error, name, subject);
    }
  }
  return exported;
}

/** The data: URL of each module of a recipe, by its file. The key undefined stands for Lockstep. */
function urlsOf(modules: readonly RecipeModule[]): ReadonlyMap<string | undefined, string> {
  const urls = new Map<string | undefined, string>([[undefined, authoringUrl]]);
  let lengthLeft = maximumLinkedLength;
  for (const module of modules) {
    const { file, subject, code, imports } = module;
    for (const specifier of code.specifiers) lengthLeft -= urls.get(imports.get(specifier))!.length;
    if (lengthLeft < 0)
      throw invalidRecipe(
        `${subject} has too many chains of imports to the same files: merge its modules into fewer files, as a bundler does.`,
      );
    // With source maps on, Node would look for the file's map beside the URL, which has no folder.
    const text = linkedText(module, (imported) => urls.get(imported)!).replace(
      /\n\/\/# sourceMappingURL=\S*\s*$/,
      '',
    );
    // The line break at the end keeps tsx from taking a URL that ends in '.ts' for TypeScript.
    const withName = `${text}\n//# sourceURL=${pathToFileURL(file).href}\n`;
    // Base64 and `encodeURIComponent` change more characters, so URLs within URLs would become
    // longer.
    const encoded = withName.replaceAll(
      /[%#?'"\\\t\n\r]/g,
      (each) => `%${each.charCodeAt(0).toString(16).padStart(2, '0')}`,
    );
    urls.set(file, `data:text/javascript,${encoded}`);
  }
  return urls;
}

function failure(error: unknown, url: string, subject: string): LockstepError {
  const message = (error instanceof Error ? error.message : String(error))
    .split('\n')[0]!
    .replace(/\.$/, '');
  if (!(error instanceof SyntaxError))
    return invalidRecipe(
      `${subject} failed while loading${lineOf(error, url)}: ${message}.`,
      error,
    );
  const missing = /does not provide an export named '?(\w+)/.exec(message)?.[1];
  if (missing === undefined)
    return invalidRecipe(`${subject} cannot be parsed: ${message} (${whereHint(subject)}).`, error);
  return invalidRecipe(
    message.includes(authoringUrl)
      ? `${subject} imports '${missing}', which is not available to recipes. Import defineRecipe, and use 'import type' for types.`
      : `${subject} imports '${missing}' from a file that does not export it; use 'import type' for types.`,
    error,
  );
}

function evaluateCommonJs(text: string, url: string, subject: string): unknown {
  const module: { exports: unknown } = { exports: undefined };
  const require = (specifier: unknown): unknown => {
    if (importable.includes(String(specifier))) return authoring;
    const isOwn = /^\.\.?\//.test(String(specifier));
    throw invalidRecipe(
      `${subject} requires '${String(specifier).slice(0, 128)}'. ${isOwn ? "Only recipes that are written with 'import' have several files." : rule}`,
    );
  };
  compileFunction(text, ['module', 'exports', 'require'], { filename: url })(module, {}, require);
  return module.exports;
}

/** The code of all recipe files that this process has run, by their URLs in stack traces. */
const evaluated = new Map<string, string>();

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

function placeOf(url: string, line: number): string {
  const path = fileURLToPath(url);
  const near = relative('', path);
  return `${near.startsWith('..') ? path : near}:${line}`;
}

/**
 * Says where in a recipe an error comes from, as a part of a sentence: ' in patterns.ts:48', or ''.
 */
export function whereIn(error: unknown): string {
  const location = recipePlace(error);
  return location === undefined ? '' : ` in ${location}`;
}

/**
 * Says in which line of a file an error comes from: ' in line 12', or '' if the stack does not name
 * the file.
 */
function lineOf(error: unknown, url: string): string {
  const stack = error instanceof Error ? (error.stack ?? '') : '';
  const line = /^\d+/.exec(stack.split(`${url}:`)[1] ?? '')?.[0];
  return line === undefined ? '' : ` in line ${line}`;
}
