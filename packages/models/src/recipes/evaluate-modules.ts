/**
 * Runs the files of a recipe from the text that was hashed: ES modules from data: URLs, and CommonJS
 * by `compileFunction`. Stack traces show the names of the files.
 */
import { isBuiltin } from 'node:module';
import { extname } from 'node:path';
import { pathToFileURL } from 'node:url';
import { compileFunction } from 'node:vm';
import { invalidRecipe, LockstepError } from '@lockstep/shared';
import * as authoring from './authoring.ts';
import { endFixedRandom, fixingRandom, noteWeights, withFixedRandom } from './fixed-random.ts';
import { linkedText, type RecipeModule } from './recipe-modules.ts';
import { importable, isTensorFlow, rule } from './recipe-source.ts';
import {
  exportingNamespace,
  exportingValue,
  importedTensorFlow,
  unusableModule,
} from './stand-ins.ts';
import { refusing } from './value-reader.ts';

/**
 * The most characters in the URLs of a recipe's modules together. The URL of a file contains those
 * of the files that it imports.
 */
const maximumLinkedLength = 16 * 1024 * 1024;
/** A module with a longer URL is imported through a short one that has the values of its exports. */
const longestNestedUrl = 16 * 1024;
/**
 * The module that recipes get when they import Lockstep: authoring.ts from the sources,
 * authoring.js from dist.
 */
const authoringUrl = new URL(
  `authoring${extname(new URL(import.meta.url).pathname)}`,
  import.meta.url,
).href;

/** The code of all recipe files that this process has run, by their URLs in stack traces. */
export const evaluated: Map<string, string> = new Map();

export interface Evaluation {
  /** The default export of the recipe's own file. */
  readonly exported: unknown;
  /** What each file exports: a namespace, or its `module.exports`. */
  readonly values: ReadonlyMap<string, unknown>;
  /** Whether a file has built a model outside of any function. */
  readonly hasMadeWeights: boolean;
}

/**
 * The key of `positionInFiles`. It is global, since a worker may have this module in several
 * bundles.
 */
const positionKey = Symbol.for('lockstep.positionInFiles');

/**
 * The position of a variable among those that a recipe's files make outside of any function. It is the
 * same in each run of the files. Undefined for any other variable.
 */
export const positionInFiles = (variable: object): number | undefined =>
  Reflect.get(variable, positionKey) as number | undefined;

function dataUrl(text: string): string {
  // Base64 and `encodeURIComponent` change more characters, so URLs within URLs would become
  // longer.
  const encoded = text.replaceAll(
    /[%#?'"\\\t\n\r]/g,
    (each) => `%${each.charCodeAt(0).toString(16).padStart(2, '0')}`,
  );
  return `data:text/javascript,${encoded}`;
}

/** A line of compiled TypeScript is not one of its file, so errors call it `model.ts.js`. */
const nameInStacks = ({ file, code }: RecipeModule): string =>
  pathToFileURL(file).href + (code.isCompiled ? '.js' : '');

/** Runs the files in order, so that errors name the right one. */
export async function evaluateModules(modules: readonly RecipeModule[]): Promise<Evaluation> {
  const tf = modules.some(({ code }) => code.usesTensorFlow) ? importedTensorFlow() : undefined;
  if (tf !== undefined) noteWeights(tf);
  const listVariables = (): object[] => Object.values(tf?.engine().registeredVariables ?? {});
  const earlier = new Set(listVariables());
  const tfUrl = tf && dataUrl(exportingValue(tf));
  const urls = new Map<string, string>();
  const values = new Map<string, unknown>();
  /** The files whose exports may change after they have run. */
  const changing = new Set<string>();
  let lengthLeft = maximumLinkedLength;

  function urlOf({ imports, subject }: RecipeModule, specifier: string): string {
    if (importable.includes(specifier)) return authoringUrl;
    if (isTensorFlow(specifier)) return tfUrl!;
    if (isBuiltin(specifier)) return dataUrl(exportingValue(unusableModule(specifier, subject)));
    const file = imports.get(specifier)!;
    const url = urls.get(file) ?? dataUrl(exportingValue(values.get(file)));
    lengthLeft -= url.length;
    if (lengthLeft >= 0) return url;
    throw invalidRecipe(
      `${subject} has too many chains of imports to the same files: merge its modules into fewer files, as a bundler does.`,
    );
  }

  function valueOf({ imports, subject, code }: RecipeModule, specifier: string): unknown {
    if (importable.includes(specifier)) return authoring;
    if (imports.has(specifier)) return values.get(imports.get(specifier)!);
    const sentence = `${subject} requires '${specifier.slice(0, 128)}'. ${rule}`;
    if (!code.usesTensorFlow || specifier.startsWith('.')) throw invalidRecipe(sentence);
    if (isTensorFlow(specifier)) return tf;
    return isBuiltin(specifier) ? unusableModule(specifier, subject) : refusing(sentence);
  }

  /**
   * The URL by which other modules import one that has run. A long data: URL is replaced by a short
   * one with a snapshot of the exports, unless those may still change.
   */
  function shortened({ file, code, imports }: RecipeModule, url: string): string {
    const passesOn =
      (code.exportsList || code.exportsAll) &&
      [...imports.values()].some((each) => changing.has(each));
    if (passesOn || code.exportsVariables) changing.add(file);
    // Two paths of `export *` to one value must end at the same variable.
    if (url.length <= longestNestedUrl || changing.has(file) || code.exportsAll) return url;
    return dataUrl(exportingNamespace(values.get(file) as object));
  }

  for (const [index, module] of modules.entries()) {
    const { file, subject, code } = module;
    const name = nameInStacks(module);
    evaluated.set(name, code.pieces.join(''));
    try {
      if (code.isModule) {
        const url = moduleUrl(module, index, (specifier) => urlOf(module, specifier));
        values.set(file, await import(url).finally(endFixedRandom));
        urls.set(file, shortened(module, url));
      } else
        values.set(
          file,
          withFixedRandom('file', index, () =>
            runCommonJs(module, (each) => valueOf(module, String(each))),
          ),
        );
    } catch (error) {
      throw error instanceof LockstepError ? error : failure(error, name, subject);
    }
  }
  const { file, code } = modules.at(-1)!;
  const value = values.get(file);
  const exported = code.isModule ? (value as { default?: unknown }).default : value;
  const made = listVariables().filter((variable) => !earlier.has(variable));
  for (const [position, variable] of made.entries()) Reflect.set(variable, positionKey, position);
  return { exported, values, hasMadeWeights: made.length > 0 };
}

function moduleUrl(
  module: RecipeModule,
  index: number,
  urlOf: (specifier: string) => string,
): string {
  // With source maps on, Node would look for the file's map beside the URL, which has no folder.
  const linked = linkedText(module, urlOf).replace(/\n\/\/# sourceMappingURL=\S*\s*$/, '');
  // Lines keep their numbers, and only the first may be a shebang.
  const text = fixingRandom(index) + linked.replace(/^#!/, '//');
  // The line break at the end keeps tsx from taking a URL that ends in '.ts' for TypeScript.
  return dataUrl(`${text}\n//# sourceURL=${nameInStacks(module)}\n`);
}

/** Returns `module.exports`; undefined if the file exports nothing. */
function runCommonJs({ file, code }: RecipeModule, require: (name: unknown) => unknown): unknown {
  const exports = {};
  const module: { exports: unknown } = { exports };
  const options = { filename: pathToFileURL(file).href };
  const run = compileFunction(code.pieces.join(''), ['module', 'exports', 'require'], options);
  run.call(exports, module, exports, require);
  const isEmpty = module.exports === exports && Object.keys(exports).length === 0;
  return isEmpty ? undefined : module.exports;
}

function failure(error: unknown, url: string, subject: string): LockstepError {
  const message = (error instanceof Error ? error.message : String(error))
    .split('\n')[0]!
    .replace(/\.$/, '');
  const missing = /does not provide an export named '?(\w+)/.exec(message)?.[1];
  if (missing === undefined)
    return invalidRecipe(
      `${subject} failed while loading${lineOf(error, url)}: ${message}.`,
      error,
    );
  return invalidRecipe(
    message.includes(authoringUrl)
      ? `${subject} imports '${missing}', which is not available to recipes. Import defineRecipe, and use 'import type' for types.`
      : `${subject} imports '${missing}' from a file that does not export it; use 'import type' for types.`,
    error,
  );
}

/**
 * Says in which line of a file an error comes from: ' in line 12', or '' if the stack does not name
 * the file.
 */
export function lineOf(error: unknown, url: string): string {
  const stack = error instanceof Error ? (error.stack ?? '') : '';
  const line = /^\d+/.exec(stack.split(`${url}:`)[1] ?? '')?.[0];
  return line === undefined ? '' : ` in line ${line}`;
}
