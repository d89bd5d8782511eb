/**
 * Runs chat templates with @huggingface/jinja, and mends where its text would differ from that of
 * transformers.
 */
import { isDeepStrictEqual } from 'node:util';
import type { Template } from '@huggingface/jinja';
import { writtenExactly } from './exact-json.ts';

/**
 * Templates that write today's date get this one, which is the default of Llama 3.1's: the tokens
 * of a run may not depend on the day.
 */
const fixedDate: Readonly<Record<string, string>> = {
  '%d': '26',
  '%m': '07',
  '%b': 'Jul',
  '%B': 'July',
  '%Y': '2024',
};

/** The library hands a function the items of lists and objects in its own wrappers. */
interface JinjaValue {
  readonly type: string;
  readonly value: unknown;
  toString(): string;
}

function unwrapped(value: unknown): unknown {
  const inner = (each: JinjaValue): unknown => unwrapped(each.value);
  if (value instanceof Map)
    return new Map(
      [...(value as Map<string, JinjaValue>)].map(([name, each]) => [name, inner(each)]),
    );
  return Array.isArray(value) ? value.map(inner) : value;
}

/** Python's `repr` of a text. */
function quoted(text: string): string {
  const quote = text.includes("'") && !text.includes('"') ? '"' : "'";
  const escaped = text.replaceAll(/[\\'\p{C}\p{Z}]/gu, (character) => {
    if (character === ' ' || (character === "'" && quote === '"')) return character;
    const code = character.codePointAt(0)!;
    const [letter, digits] = code < 2 ** 8 ? ['x', 2] : code < 2 ** 16 ? ['u', 4] : ['U', 8];
    const short = { '\n': 'n', '\r': 'r', '\t': 't', '\\': '\\', "'": "'" }[character];
    return `\\${short ?? letter + code.toString(16).padStart(digits, '0')}`;
  });
  return quote + escaped + quote;
}

/** A value as Python prints it. `isItem`: within a list or a dictionary. */
function printed(wrapped: JinjaValue, isItem = true): string {
  const { type, value } = wrapped;
  if (typeof value === 'string') return isItem ? quoted(value) : value;
  if (typeof value === 'boolean') return value ? 'True' : 'False';
  if (value === undefined || value === null) return type === 'NullValue' ? 'None' : '';
  if (Array.isArray(value)) return `[${value.map((each: JinjaValue) => printed(each)).join(', ')}]`;
  if (!(value instanceof Map)) return wrapped.toString();
  return `{${[...(value as Map<string, JinjaValue>)].map(([name, each]) => `${quoted(name)}: ${printed(each)}`).join(', ')}}`;
}

/**
 * What one rendering may take. A template is a program from a stranger, and a usual one takes about
 * a hundred steps for each message.
 */
const limits = { steps: 5_000_000, items: 100_000, characters: 2 ** 27 } as const;

/** The error of a template that passes a limit. */
export class TemplateLimitError extends Error {
  constructor(excess: string) {
    super(`it needs ${excess}, which is the limit`);
  }
}

const constants = { true: true, false: false, none: null, True: true, False: false, None: null };

const functions = {
  raise_exception(message: string): never {
    throw new Error(message);
  },
  range(first: number, second?: number, step = 1): number[] {
    if (step === 0) throw new Error('range() step must not be zero');
    const start = second === undefined ? 0 : first;
    const length = Math.ceil(((second ?? first) - start) / step);
    if (length > limits.items)
      throw new TemplateLimitError(`a range of more than ${limits.items} numbers`);
    return Array.from({ length }, (_, index) => start + index * step);
  },
  strftime_now: (format: string): string =>
    format.replaceAll(/%\w/g, (code) => fixedDate[code] ?? '00'),
  /**
   * The library's `strip`, `lstrip` and `rstrip` ignore their argument, and so take the indentation
   * off code.
   */
  python_strip(method: string, text: string, characters: string | undefined): string {
    const isCut = (character: string): boolean =>
      characters?.includes(character) ?? character.trim() === '';
    let start = 0;
    let end = text.length;
    if (method !== 'rstrip') while (start < end && isCut(text[start]!)) start += 1;
    if (method !== 'lstrip') while (start < end && isCut(text[end - 1]!)) end -= 1;
    return text.slice(start, end);
  },
  /** The library compares messages by identity, and Python by what they hold. */
  python_equals: (left: unknown, right: unknown): boolean =>
    isDeepStrictEqual(unwrapped(left), unwrapped(right)),
  python_differs: (left: unknown, right: unknown): boolean =>
    !isDeepStrictEqual(unwrapped(left), unwrapped(right)),
  /**
   * The library prints lists, objects, booleans and null as JSON or JavaScript does. In a list, the
   * values keep their wrappers.
   */
  python_text: (values: readonly JinjaValue[]): string =>
    values.map((each) => printed(each, false)).join(''),
};

/** A node of a parsed template, as far as it is read here. */
interface Node {
  readonly type?: string;
  readonly value?: unknown;
  readonly callee?: Node;
  readonly object?: Node;
  readonly property?: Node;
  readonly args?: readonly Node[];
  readonly operator?: { readonly value: string };
  readonly left?: Node;
  readonly right?: Node;
  readonly operand?: Node;
  readonly filter?: Node;
}

const literal = (value: string): Node => ({ type: 'StringLiteral', value });
const call = (name: keyof typeof functions, ...args: Node[]): Node => ({
  type: 'CallExpression',
  callee: { type: 'Identifier', value: name },
  args,
});
const asText = (...value: Node[]): Node => call('python_text', { type: 'ArrayLiteral', value });
const mayBeObject = (side: Node | undefined): side is Node =>
  side?.type === 'MemberExpression' ||
  (side?.type === 'Identifier' && !/^(none|true|false)$/i.test(String(side.value)));

/**
 * A call of `functions` in place of a node that the library computes otherwise than Python.
 * Undefined for other nodes.
 */
function asInPython({
  type,
  callee,
  args = [],
  operator,
  left,
  right,
  operand,
  filter,
}: Node): Node | undefined {
  const method = String(callee?.property?.value);
  if (type === 'CallExpression' && /^[lr]?strip$/.test(method) && args.length === 1)
    return call('python_strip', literal(method), callee!.object!, args[0]!);
  if (operand !== undefined && filter?.callee?.value === 'trim' && filter.args?.length === 1)
    return call('python_strip', literal('strip'), operand, filter.args[0]!);
  if (operand !== undefined && filter?.value === 'string') return asText(operand);
  if (operator?.value === '~') return asText(left!, right!);
  if (!mayBeObject(left) || !mayBeObject(right) || !/^[=!]=$/.test(operator?.value ?? ''))
    return undefined;
  return call(operator!.value === '==' ? 'python_equals' : 'python_differs', left, right);
}

/**
 * The fields of nodes that hold statements, and the statements among them that print their value.
 */
const blocks = ['body', 'alternate', 'defaultBlock'];
const printing = /(Expression|^Identifier|^Ternary)$/;

/** Mends a parsed template, in place. */
function mend(tree: unknown): void {
  if (typeof tree !== 'object' || tree === null) return;
  for (const child of tree instanceof Map ? tree.values() : Object.values(tree)) mend(child);
  for (const [name, statements] of Object.entries(tree))
    if (blocks.includes(name) && Array.isArray(statements))
      Object.assign(tree, {
        [name]: statements.map((each: Node) => (printing.test(each.type!) ? asText(each) : each)),
      });
  Object.assign(tree, asInPython(tree));
}

interface Scope {
  set(name: string, value: unknown): void;
}

/** What is used of the library, whose own declarations of these classes do not resolve. */
interface Library {
  readonly Template: typeof Template;
  readonly Environment: new (parent?: Scope) => Scope;
  readonly Interpreter: new (scope: Scope) => {
    run(program: unknown): JinjaValue;
    evaluate(node: unknown, scope: Scope): JinjaValue;
  };
}

export type CompiledTemplate = (variables: Readonly<Record<string, unknown>>) => string;

/** This and the result throw plain errors, as the template's `raise_exception` does. */
export function compileTemplate(
  { Environment, Interpreter, Template: Parser }: Library,
  source: string,
): CompiledTemplate {
  const { parsed } = new Parser(source);
  mend(parsed);
  const environmentOf = (values: object, parent?: Scope): Scope => {
    const environment = new Environment(parent);
    for (const [name, value] of Object.entries(values)) environment.set(name, value);
    return environment;
  };
  // Templates set their variables in the environment of one rendering, so this one never changes.
  const globals = environmentOf({ ...constants, ...functions });

  class LimitedInterpreter extends Interpreter {
    #steps = 0;

    override evaluate(node: unknown, scope: Scope): JinjaValue {
      this.#steps += 1;
      if (this.#steps > limits.steps)
        throw new TemplateLimitError(`more than ${limits.steps} steps`);
      const result = super.evaluate(node, scope);
      checkSize(result.value);
      return result;
    }
  }
  return (variables) =>
    writtenExactly(
      variables,
      (ordinary) =>
        new LimitedInterpreter(environmentOf(ordinary, globals)).run(parsed).value as string,
    );
}

function checkSize(value: unknown): void {
  if (typeof value === 'string' && value.length > limits.characters)
    throw new TemplateLimitError(`a text of more than ${limits.characters} characters`);
  if (Array.isArray(value) && value.length > limits.items)
    throw new TemplateLimitError(`a list of more than ${limits.items} items`);
}
