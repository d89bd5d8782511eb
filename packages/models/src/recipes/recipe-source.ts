/**
 * Removes the types from a recipe's text, and finds its imports. Only those that the recipe's hash
 * can cover are allowed.
 *
 * swc's type stripper, which Node uses too, replaces types with spaces, so lines keep their
 * numbers, and TypeScript runs on Node 20.
 */
import { isBuiltin } from 'node:module';
import { invalidRecipe, memoryError } from '@lockstep/shared';
import { nameOf, nodesOf, parseFile, stringOf, type SyntaxNode } from './syntax.ts';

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
  /** Whether it has `process.name`. A `process?.name` is taken for a look whether Node is there. */
  readonly readsProcess: boolean;
  /** Whether it exports a variable that is no constant. Its importers would see an assignment. */
  readonly exportsVariables: boolean;
  /** Whether it has an `export { ... }`, which may pass on what it imports. */
  readonly exportsList: boolean;
  readonly exportsAll: boolean;
  /** Whether its code, comments aside, has this name or string. */
  mentions(name: string): boolean;
}

/**
 * A recipe that `fit` has written begins with this line. It may be larger than others, since it holds
 * the constants of the script's layers, such as masks and tables of positions.
 */
export const scriptRecipe: { readonly firstLine: string; readonly maximumBytes: number } = {
  firstLine: "// Lockstep's fit has written this recipe for the model of a script.",
  maximumBytes: 128 * 1024 * 1024,
};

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
  // The rest of such a recipe is JSON, whose syntax tree could take gigabytes.
  const isOfScript =
    source.startsWith(`${scriptRecipe.firstLine}\nmodule.exports = require('lockstep').`) &&
    source.endsWith('\n]);\n');
  const isTypeScript = extension === '.ts' || extension === '.mts';
  const { code, isCompiled = false } = isTypeScript
    ? await toJavaScript(source, subject)
    : { code: source };
  const nodes = isOfScript ? [] : parse(code, subject);
  const isModule =
    extension === '.mjs' ||
    extension === '.mts' ||
    nodes.some(({ type }) => /^(ImportDeclaration|Export)/.test(type));
  const required = isOfScript ? ['lockstep'] : isModule ? [] : nodes.flatMap(requiredBy);
  const usesTensorFlow = [...nodes.flatMap(importedBy), ...required].some(isTensorFlow);
  const pieces: string[] = [];
  const specifiers: string[] = [];
  let end = 0;
  for (const node of nodes) {
    const refusal = (what: string): Error =>
      invalidRecipe(
        `${subject} ${what} in line ${code.slice(0, node.start).split('\n').length}. ${rule}`,
      );
    if (node.type === 'MetaProperty' && node.meta.name === 'import')
      throw refusal('uses import.meta');
    if (!('source' in node && node.source)) continue;
    const specifier = stringOf(node.source);
    if (specifier === undefined) throw refusal('imports something');
    // Neither a dynamic import nor a module of Node, a URL or an absolute path.
    const isAllowed =
      node.type !== 'ImportExpression' &&
      (isBuiltin(specifier) ? usesTensorFlow : !/^(\/|[a-z][a-z\d+.-]*:)/i.test(specifier));
    if (!isAllowed) throw refusal(`imports '${specifier.slice(0, 128)}'`);
    pieces.push(code.slice(end, node.source.start + 1));
    specifiers.push(specifier);
    end = node.source.end - 1;
  }
  pieces.push(code.slice(end));
  const names = new Set(nodes.map((node) => nameOf(node) ?? stringOf(node)));
  return {
    pieces,
    specifiers,
    isModule,
    required,
    usesTensorFlow,
    isCompiled,
    readsProcess: nodes.some(
      (node) =>
        node.type === 'MemberExpression' &&
        !node.optional &&
        !node.computed &&
        /^((globalThis|global|self|window)\??\.)?process$/.test(
          code.slice(node.object.start, node.object.end),
        ),
    ),
    exportsVariables: exportsVariables(nodes),
    exportsList: nodes.some(({ type }) => type === 'ExportSpecifier'),
    exportsAll: nodes.some(({ type }) => type === 'ExportAllDeclaration'),
    mentions: (name) => (isOfScript ? source.includes(name) : names.has(name)),
  };
}

const importedBy = (node: SyntaxNode): string | never[] =>
  ('source' in node ? stringOf(node.source) : undefined) ?? [];

const requiredBy = (node: SyntaxNode): string | never[] =>
  node.type === 'CallExpression' && nameOf(node.callee) === 'require'
    ? (stringOf(node.arguments[0]) ?? [])
    : [];

function exportsVariables(nodes: readonly SyntaxNode[]): boolean {
  const variablesOf = (node: SyntaxNode | null | undefined): SyntaxNode[] =>
    node?.type === 'VariableDeclaration' && node.kind !== 'const'
      ? node.declarations.flatMap(({ id }) => nodesOf(id))
      : [];
  const declared = new Set(nodes.flatMap(variablesOf).flatMap((node) => nameOf(node) ?? []));
  return nodes.some((node) =>
    node.type === 'ExportSpecifier'
      ? declared.has(nameOf(node.local)!)
      : node.type === 'ExportNamedDeclaration' && variablesOf(node.declaration).length > 0,
  );
}

function parse(code: string, subject: string): SyntaxNode[] {
  try {
    return parseFile(code);
  } catch (error) {
    // acorn ends its messages with line and column.
    const [, what, line] = /^(.*) \((\d+):\d+\)$/s.exec((error as Error).message) ?? [];
    if (what === undefined) throw error;
    throw invalidRecipe(
      `${subject} cannot be parsed in line ${line}: ${what.slice(0, 256)}.`,
      error,
    );
  }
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
  if (!source.includes('@tensorflow/')) return { code: await stripping };
  const importsOf = (code: string): string[] =>
    parse(code, subject)
      .filter((node) => node.type === 'ImportDeclaration')
      .flatMap((node) => [
        stringOf(node.source)!,
        ...node.specifiers.map(({ local }) => local.name),
      ]);
  const imports = await stripping.then(importsOf).catch(() => undefined);
  if (imports?.some(isTensorFlow) === false) return { code: await stripping };
  const compiled = await withoutTypes(source, subject, 'transform');
  return imports?.join() === importsOf(compiled).join()
    ? { code: await stripping }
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
