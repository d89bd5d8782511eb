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
}

/** The names by which recipes may import Lockstep. */
export const importable: readonly string[] = [
  'lockstep',
  '@lockstep/coordinator',
  '@lockstep/shared',
];

export const rule = `A recipe may import files in or below its folder, by relative paths; packages that are ES modules and use nothing of Node; and, for defineRecipe, ${importable.join(', ')}. Copy what else it needs into a file beside it, or bundle both.`;

export async function readRecipeSource(
  source: string,
  extension: string,
  subject: string,
): Promise<RecipeCode> {
  const code =
    extension === '.ts' || extension === '.mts' ? await withoutTypes(source, subject) : source;
  const [imports, , , hasModuleSyntax] = lex(code, subject);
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
      !isBuiltin(specifier) &&
      !/^(\/|[a-z][a-z\d+.-]*:)/i.test(specifier);
    if (!isAllowed) {
      const name = specifier === null ? 'something' : `'${specifier.slice(0, 128)}'`;
      throw invalidRecipe(
        `${subject} ${type === 'import-meta' ? 'uses import.meta' : `imports ${name}`} in line ${line}. ${rule}`,
      );
    }
    if (specifier.startsWith('@tensorflow/'))
      throw invalidRecipe(
        `${subject} imports '${specifier}' in line ${line}. Recipes are given TensorFlow.js: use the 'tf' that their functions get, and 'import type' for its types.`,
      );
    pieces.push(code.slice(end, start));
    specifiers.push(specifier);
    end = next;
  }
  pieces.push(code.slice(end));
  return {
    pieces,
    specifiers,
    isModule: extension === '.mjs' || extension === '.mts' || hasModuleSyntax,
  };
}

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

async function withoutTypes(source: string, subject: string): Promise<string> {
  // Imported here, since it is three megabytes that recipes in JavaScript do not need.
  const { default: stripper } = await import('@swc/wasm-typescript');
  try {
    return stripper.transformSync(source, { mode: 'strip-only' }).code;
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
