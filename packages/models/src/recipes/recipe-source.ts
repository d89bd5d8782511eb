/**
 * Removes the types from a recipe's text, and finds its imports. Only those that the recipe's hash
 * can cover are allowed.
 *
 * swc's type stripper, which Node uses too, replaces types with spaces, so lines keep their
 * numbers, and TypeScript runs on Node 20.
 */
import { isBuiltin } from 'node:module';
import { parse } from 'es-module-lexer';
import { invalidRecipe, memoryError } from '@lockstep/shared';

export interface RecipeCode {
  /** The text of the recipe's file before, between and after the specifiers of its imports. */
  readonly pieces: readonly string[];
  readonly specifiers: readonly string[];
  readonly isModule: boolean;
  /** In CommonJS, the arguments of `require` that are written out. */
  readonly required: readonly string[];
  /** Whether it imports TensorFlow.js. Such a file may name modules of Node, but not use them. */
  readonly usesTensorFlow: boolean;
  /** Whether its lines are no longer those of the file. */
  readonly isCompiled: boolean;
}

/** Whether a specifier names one of the packages that `@tensorflow/tfjs` consists of or runs on. */
export const isTensorFlow = (specifier: string): boolean =>
  /^@tensorflow\/tfjs(-(node|node-gpu|core|layers|data|converter|backend-\w+))?(\/|$)/.test(
    specifier,
  );

/** The names by which recipes may import Lockstep. */
export const importable: readonly string[] = [
  'lockstep',
  '@lockstep/coordinator',
  '@lockstep/shared',
];

export const rule = `A recipe may import files in or below its folder, by relative paths; TensorFlow.js; packages that are ES modules and use nothing of Node; and, for defineRecipe, ${importable.join(', ')}. Copy what else it needs into a file beside it, or bundle both.`;

export async function readRecipeSource(
  source: string,
  extension: string,
  subject: string,
): Promise<RecipeCode> {
  const isTypeScript = extension === '.ts' || extension === '.mts';
  const { code, isCompiled = false } = isTypeScript
    ? await toJavaScript(source, subject)
    : { code: source };
  const [imports, , , hasModuleSyntax] = lex(code, subject);
  const isModule = extension === '.mjs' || extension === '.mts' || hasModuleSyntax;
  const required = isModule ? [] : findRequired(code);
  const usesTensorFlow = [...imports.map(({ specifier }) => specifier ?? ''), ...required].some(
    isTensorFlow,
  );
  const pieces: string[] = [];
  const specifiers: string[] = [];
  let end = 0;
  for (const { type, specifier = null, start, end: next } of imports) {
    const line = code.slice(0, start).split('\n').length;
    // Neither a dynamic import nor a module of Node, a URL or an absolute path.
    const isAllowed =
      type !== 'dynamic' &&
      type !== 'import-meta' &&
      specifier !== null &&
      (isBuiltin(specifier) ? usesTensorFlow : !/^(\/|[a-z][a-z\d+.-]*:)/i.test(specifier));
    if (!isAllowed) {
      const name = specifier === null ? 'something' : `'${specifier.slice(0, 128)}'`;
      throw invalidRecipe(
        `${subject} ${type === 'import-meta' ? 'uses import.meta' : `imports ${name}`} in line ${line}. ${rule}`,
      );
    }
    pieces.push(code.slice(end, start));
    specifiers.push(specifier);
    end = next;
  }
  pieces.push(code.slice(end));
  return { pieces, specifiers, isModule, required, usesTensorFlow, isCompiled };
}

/** The other alternatives skip comments and strings. */
const requirePattern =
  /(?<![\w$.])require\(\s*(['"])([^'"\n]+)\1\s*\)|\/\/.*|\/\*[^]*?\*\/|"[^"\n]*"|'[^'\n]*'/g;

const findRequired = (code: string): string[] =>
  Array.from(code.matchAll(requirePattern), (match) => match[2]).filter(
    (each) => each !== undefined,
  );

function lex(code: string, subject: string): ReturnType<typeof parse> {
  try {
    return parse(code);
  } catch (error) {
    throw (
      memoryError(error) ??
      invalidRecipe(`${subject} cannot be parsed (${whereHint(subject)}).`, error)
    );
  }
}

/**
 * Says how to find a syntax error: Node tells its line in a module only on its own command line.
 */
export function whereHint(subject: string): string {
  return `'node --check ${subject.replace(/^Recipe |^Package file /, '')}' shows where`;
}

/** The error of the type stripper, which throws plain objects. */
interface StripError {
  readonly code?: 'UnsupportedSyntax' | 'InvalidSyntax';
  readonly message?: string;
  readonly startLine?: number;
}

/**
 * A file that imports TensorFlow.js was written for `tsc`. It is compiled if it has more than types to
 * remove, such as an `enum`, or imports types like values. Any other keeps its lines.
 */
async function toJavaScript(
  source: string,
  subject: string,
): Promise<{ readonly code: string; readonly isCompiled?: boolean }> {
  const stripping = withoutTypes(source, subject, 'strip-only');
  if (!/^import\s(?!type\s)[^;'"]*['"]@tensorflow\//m.test(source))
    return { code: await stripping };
  const stripped = await stripping.catch(() => undefined);
  const compiled = await withoutTypes(source, subject, 'transform');
  const imported = (code: string): string =>
    String(
      code
        .match(/^import\s[^;'"]*['"]/gm)
        ?.join()
        .match(/[\w$]+/g),
    );
  return stripped !== undefined && imported(stripped) === imported(compiled)
    ? { code: stripped }
    : { code: compiled, isCompiled: true };
}

async function withoutTypes(
  source: string,
  subject: string,
  mode: 'strip-only' | 'transform',
): Promise<string> {
  // Imported here, since it is three megabytes that recipes in JavaScript do not need.
  const { default: stripper } = await import('@swc/wasm-typescript');
  try {
    return stripper.transformSync(source, { mode, transform: { verbatimModuleSyntax: false } })
      .code;
  } catch (error) {
    const noMemory = memoryError(error);
    if (noMemory !== undefined) throw noMemory;
    const { code, message = String(error), startLine } = error as StripError;
    const line = startLine === undefined ? '' : ` in line ${startLine}`;
    const what = message.split('\n')[0]!.replace(/\.$/, '').slice(0, 256);
    throw code === 'UnsupportedSyntax'
      ? invalidRecipe(
          `${subject} has TypeScript syntax that type stripping cannot remove${line}: ${what.replace(/ in strip-only mode/, '')}. Write it in JavaScript with types (enum: an object as const).`,
          error,
        )
      : invalidRecipe(`${subject} cannot be parsed${line}: ${what}.`, error);
  }
}
