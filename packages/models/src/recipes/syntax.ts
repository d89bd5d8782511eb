/** Parses users' JavaScript with acorn, into flat lists of the nodes of its syntax tree (ESTree). */
import { createRequire } from 'node:module';
import type * as acorn from 'acorn';

export type SyntaxNode = acorn.AnyNode;

export interface FunctionSyntax {
  readonly nodes: readonly SyntaxNode[];
  readonly tokens: readonly acorn.Token[];
  readonly comments: readonly acorn.Comment[];
  /** Whether it is a method or an accessor, whose text is no expression. */
  readonly isMethod: boolean;
}

/** Loads acorn at the first call, since built-in recipes do without it. */
function parse(text: string, options: Partial<acorn.Options>): acorn.Program {
  const library = createRequire(import.meta.url)('acorn') as typeof acorn;
  return library.parse(text, { ecmaVersion: 'latest', ...options });
}

/** Lists a node and all within it, in the order of the text. */
export function nodesOf(root: SyntaxNode): SyntaxNode[] {
  const nodes = new Set([root]);
  const add = (value: SyntaxNode | SyntaxNode[] | null): void => {
    if (Array.isArray(value)) value.forEach(add);
    else if (typeof value?.type === 'string') nodes.add(value);
  };
  // Iterating a set also visits the nodes that are found on the way.
  for (const node of nodes) Object.values(node).forEach(add);
  return [...nodes].toSorted((a, b) => a.start - b.start);
}

/** Parses an ES module, or else CommonJS. Throws the error of the attempt that got further. */
export function parseFile(text: string): SyntaxNode[] {
  const errors: { readonly pos: number }[] = [];
  for (const sourceType of ['module', 'commonjs'] as const)
    try {
      return nodesOf(parse(text, { sourceType }));
    } catch (error) {
      if (!(error instanceof SyntaxError)) throw error;
      errors.push(error as SyntaxError & { readonly pos: number });
    }
  throw errors.toSorted((a, b) => b.pos - a.pos)[0];
}

/**
 * Parses the text of a function, a class or a method. Positions are those in that text. Undefined
 * if it is not valid on its own in strict mode, as that of a native function is not.
 */
export function parseFunction(text: string): FunctionSyntax | undefined {
  const parsed = tryParsing(text);
  return 'nodes' in parsed ? parsed : undefined;
}

/**
 * Says why `parseFunction` refuses a text, in the parser's words, with the code at that place.
 * Undefined if it takes the text, and for a native function.
 */
export function explainSyntax(text: string): string | undefined {
  const parsed = tryParsing(text);
  if ('nodes' in parsed || /\{\s*\[native code\]\s*\}\s*$/.test(text)) return undefined;
  const { message, position } = parsed;
  const start = Math.max(position - quotedCharacters, text.lastIndexOf('\n', position) + 1);
  const code = text
    .slice(start, position + quotedCharacters)
    .split('\n')[0]!
    .trim();
  // The line and the column would be those within the function.
  return `${message.replace(/ \(\d+:\d+\)$/, '')}, in \`${code}\``;
}

/** So much of the code is quoted on each side of a mistake. */
const quotedCharacters = 40;

/** Returns the syntax, or else the error of the attempt that got further. */
function tryParsing(
  text: string,
): FunctionSyntax | { readonly message: string; readonly position: number } {
  let failure = { message: '', position: -Infinity };
  for (const isMethod of [false, true]) {
    const before = isMethod ? '(class { ' : '(';
    const tokens: acorn.Token[] = [];
    const comments: acorn.Comment[] = [];
    try {
      const program = parse(`${before}${text}${isMethod ? ' })' : ')'}`, {
        strict: true,
        // The code around it may be a module with `import.meta`, or a class with private names.
        allowImportExportEverywhere: true,
        checkPrivateFields: false,
        onToken: tokens,
        onComment: comments,
      });
      const nodes = nodesOf(program).filter(({ start }) => start >= before.length);
      for (const each of [...nodes, ...tokens, ...comments]) {
        each.start -= before.length;
        each.end -= before.length;
      }
      return { nodes, tokens, comments, isMethod };
    } catch (error) {
      if (!(error instanceof SyntaxError)) throw error;
      const position = (error as SyntaxError & { readonly pos: number }).pos - before.length;
      if (position > failure.position) failure = { message: error.message, position };
    }
  }
  return failure;
}

/** The value of a string that is written out, in quotes or in backticks. */
export function stringOf(node: SyntaxNode | null | undefined): string | undefined {
  if (node?.type === 'TemplateLiteral' && node.expressions.length === 0)
    return node.quasis[0]!.value.cooked ?? undefined;
  return node?.type === 'Literal' && typeof node.value === 'string' ? node.value : undefined;
}

export const nameOf = (node: SyntaxNode): string | undefined =>
  node.type === 'Identifier' ? node.name : undefined;
