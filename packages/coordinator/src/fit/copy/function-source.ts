/** The source text of a script's functions and classes, in a form that workers can evaluate. */
import { parseFunction, type SyntaxNode } from '@lockstep/models/core';

export interface Source {
  readonly expression: string;
  /** Whether it is an arrow function that uses the `this` of the code around it. */
  readonly usesOuterThis: boolean;
  /** Its private names, as `privateName` has replaced them. */
  readonly privateNames: ReadonlySet<string>;
  /** Whether it is a class that extends another, which it finds in `parentVariable`. */
  readonly hasParent: boolean;
}

/** The outer variables that stand for what a class extends, and for `import.meta`. */
export const parentVariable = '$lockstepParent';
export const importMetaVariable = '$lockstepImportMeta';

export const textOf = (code: unknown): string => Function.prototype.toString.call(code);

/** Turns `#x` into `$private_x`. No constructor runs for a copy, so it cannot have private fields. */
export const privateName = (name: string): string => `$private_${name.slice(1)}`;

/** A part of a text, and what takes its place. */
interface Edit {
  readonly start: number;
  readonly end: number;
  readonly text: string;
}

const isWithin = (inner: Omit<Edit, 'text'>, outer: Omit<Edit, 'text'>): boolean =>
  outer.start <= inner.start && inner.end <= outer.end;

/** The part of a node that has a `this` of its own. */
function scopesOfThis(node: SyntaxNode): SyntaxNode[] {
  if (node.type === 'PropertyDefinition') return node.value ? [node.value] : [];
  return /^(Function|StaticBlock)/.test(node.type) ? [node] : [];
}

function parse(given: string): Source | undefined {
  const syntax = parseFunction(given);
  if (syntax === undefined) return undefined;
  const { nodes, tokens, comments, isMethod } = syntax;
  const names = nodes.filter((node) => node.type === 'PrivateIdentifier');
  // A private method on its own is renamed in any case, since an object cannot have one.
  const keys = new Set(nodes.slice(1).map((node) => 'key' in node && node.key));
  // The hashes of stored runs cover comments, with the names in them replaced too.
  const remarks = comments.map(({ start, end }) => ({ start, end, text: given.slice(start, end) }));
  const used = new Set([
    ...names.filter((node) => !keys.has(node)).map(({ name }) => `#${name}`),
    ...remarks.flatMap(({ text }) => text.match(/(?<=[\w$)\]?]\.)#[\w$]+/g) ?? []),
  ]);
  const rename = (name: string): string => (used.has(name) ? privateName(name) : name);
  const edits: Edit[] = remarks.map((remark) => ({
    ...remark,
    text: remark.text
      .replaceAll(/#[\w$]+/g, rename)
      .replaceAll(/\bimport\.meta\b/g, () => importMetaVariable),
  }));
  // A node precedes those within it, and the first edit of a place counts.
  for (const node of nodes)
    if (node.type === 'BinaryExpression' && node.left.type === 'PrivateIdentifier')
      edits.push({ ...node.left, text: `'${rename(`#${node.left.name}`)}'` });
    else if (node.type === 'PrivateIdentifier')
      edits.push({ ...node, text: rename(`#${node.name}`) });
    else if (node.type === 'MetaProperty' && node.meta.name === 'import')
      edits.push({ ...node, text: importMetaVariable });
  // V8 keeps no variable that only an `extends` clause reads, and the clause may be a call that
  // makes another class each time.
  const root = nodes[0]!;
  const hasParent = root.type === 'ClassExpression' && Boolean(root.superClass);
  if (hasParent) {
    const start = tokens.find(({ type }) => type.keyword === 'extends')!.end;
    edits.push({ start, end: root.body.start, text: ` ${parentVariable} ` });
  }
  const text = applyEdits(given, edits);
  const hidden = [...nodes.flatMap(scopesOfThis), ...edits];
  return {
    // The source of a method or an accessor is an expression only within an object.
    expression: isMethod
      ? `Object.values(Object.getOwnPropertyDescriptors({ ${text} })).map((it) => it.value ?? it.get ?? it.set)[0]`
      : text,
    usesOuterThis: nodes.some(
      (node) => node.type === 'ThisExpression' && !hidden.some((part) => isWithin(node, part)),
    ),
    privateNames: new Set([...used].map(privateName)),
    hasParent,
  };
}

/** An edit within another is left out. */
function applyEdits(given: string, edits: readonly Edit[]): string {
  let edited = '';
  let position = 0;
  for (const { start, end, text } of edits.toSorted((a, b) => a.start - b.start || b.end - a.end)) {
    if (start < position) continue;
    edited += given.slice(position, start) + text;
    position = end;
  }
  return edited + given.slice(position);
}

const sources = new Map<string, Source | undefined>();

/**
 * Turns the text of a function or a class into an `expression` that a worker can evaluate on its own.
 * Undefined for a bound or a native function, which has no text, and for one that is not valid
 * on its own in strict mode. The text is kept, except that:
 *
 * - a private name that is used, `#x`, becomes `$private_x`, and is listed in `privateNames` in that
 *   new form;
 * - `import.meta` becomes `$lockstepImportMeta`;
 * - whatever a class extends becomes `$lockstepParent`, and `hasParent` is true;
 * - a method or an accessor, which is no expression, is put into an object and taken out again.
 *
 * `usesOuterThis` is true for an arrow function that uses the `this` of the code around it. A `this`
 * within an ordinary function or a class does not count.
 *
 * Invariant: the result depends on the text alone, so functions of one text share one result object.
 * Their outer variables, the parent class among them, are copied separately.
 *
 * Example: `class A extends mix(B) { #n = 1; f() { return this.#n; } }` has a parent, the private name
 * `$private_n`, and no outer `this`. Its expression is
 *
 *     class A extends $lockstepParent { $private_n = 1; f() { return this.$private_n; } }
 */
export function sourceOf(code: object): Source | undefined {
  const text = textOf(code);
  if (!sources.has(text)) sources.set(text, parse(text));
  return sources.get(text);
}

/** Lists the sources of a class and of those that it extends, as far as they have any. */
export function lineageOf(type: unknown): Source[] {
  if (typeof type !== 'function') return [];
  const source = sourceOf(type);
  return source === undefined ? [] : [source, ...lineageOf(Object.getPrototypeOf(type))];
}

/**
 * The expression of a function or a class. A private name gets a `$` for each ancestor that has it
 * too, as in `privateFieldsOf`.
 */
export function expressionOf(code: object): string {
  const [own, ...ancestors] = lineageOf(code);
  return own!.expression.replaceAll(
    /\$private_[\p{ID_Continue}$]+/gu,
    (name) =>
      name + '$'.repeat(ancestors.filter(({ privateNames }) => privateNames.has(name)).length),
  );
}

/**
 * Lists the properties of a function or of its prototype that evaluating its source does not make:
 * all but the methods that are still those of its text.
 */
export function assignedNames(code: object, holder: object): string[] {
  const text = textOf(code);
  const automatic =
    holder === code ? ['length', 'prototype', 'arguments', 'caller'] : ['constructor'];
  const isWritten = (name: string, member: unknown): boolean =>
    typeof member === 'function' &&
    member.name.replace(/^[gs]et /, '') === name &&
    text.includes(textOf(member));
  return Object.getOwnPropertyNames(holder).filter((name) => {
    const { value, get, set, enumerable } = Object.getOwnPropertyDescriptor(holder, name)!;
    return !automatic.includes(name) && (enumerable || !isWritten(name, value ?? get ?? set));
  });
}

/**
 * Whether an arrow function is written within the class of an object. JavaScript does not tell the
 * `this` of such a function, so it is taken to be the nearest such object that holds it.
 */
export function isDefinedIn(arrow: object, value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return false;
  const text = textOf(arrow);
  let type: unknown = value.constructor;
  for (; typeof type === 'function'; type = Object.getPrototypeOf(type))
    if (textOf(type).includes(text)) return true;
  return false;
}
