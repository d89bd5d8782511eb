/**
 * Notices a variable that a call of a recipe's function changes, such as a counter or a pool of
 * images. Comparing results would need as many calls as the counter takes to wrap around, and each
 * would change it. So this reads the variables themselves, before and after one call.
 */
import type { LayersModel, Tf } from '@lockstep/shared';
import { isOwnClass } from '../inference/built-in-class.ts';
import { visibleVariables } from './outer-variables.ts';
import { placeOfSource } from './recipe-file.ts';
import { nameOf, parseFunction, type SyntaxNode } from './syntax.ts';

type Layer = LayersModel['layers'][number];

interface ChangedVariable {
  /** The variable as the user writes it: `calls`, or `this.calls` in a layer. */
  readonly name: string;
  /** File and line of a statement that changes it, if one is found. */
  readonly place: string | undefined;
}

/** Bounds of the search. Beyond them, only the sizes of collections are compared. */
const most = { functions: 200, values: 50_000, depth: 8, ofCollection: 1000 };

const sourceOf = (code: object): string => Function.prototype.toString.call(code);
const isRecipeCode = (value: unknown): value is object =>
  typeof value === 'function' && placeOfSource(sourceOf(value)) !== undefined;

/** The values of an object's properties, without calling its getters. */
const propertiesOf = (value: object): [string, unknown][] =>
  Object.entries(Object.getOwnPropertyDescriptors(value)).flatMap(([key, each]) =>
    'value' in each ? [[key, each.value] as [string, unknown]] : [],
  );

/** The size and the first items of a collection or of the recipe's object. Others have none. */
function contentsOf(value: object): unknown[] {
  if (Array.isArray(value) || (ArrayBuffer.isView(value) && !(value instanceof DataView))) {
    const list = value as readonly unknown[];
    return [list.length, ...list.slice(0, most.ofCollection)];
  }
  if (value instanceof Map || value instanceof Set)
    return [value.size, ...[...value.values()].slice(0, most.ofCollection)];
  const type = (Object.getPrototypeOf(value) as object | null)?.constructor;
  if (type !== undefined && type !== Object && !isRecipeCode(type)) return [];
  const properties = propertiesOf(value);
  return [properties.length, type, ...properties.slice(0, most.ofCollection).flat()];
}

/**
 * Describes, as text, each variable that these functions and layers can reach. All tensors have the
 * same text: one that is merely replaced is usually handed from a layer to the loss.
 */
function describeVariables(tf: Tf, functions: readonly unknown[], layers: readonly Layer[]) {
  const code = new Set<object>(functions.filter(isRecipeCode));
  const seen = new Set<unknown>(layers);
  const variables = new Map<string, { readonly name: string; readonly text: string }>();
  let valuesLeft = most.values;
  const describe = (value: unknown, depth = 0): string => {
    if (typeof value === 'function') {
      if (code.size < most.functions && isRecipeCode(value)) code.add(value);
      return 'function';
    }
    if (typeof value !== 'object' || value === null) return String(value);
    if (value instanceof tf.Tensor) return 'tensor';
    const isTf = 'Tensor' in value && value.Tensor === tf.Tensor;
    if (isTf || seen.has(value) || depth > most.depth || valuesLeft < 0) return 'object';
    seen.add(value);
    const contents = contentsOf(value);
    valuesLeft -= contents.length;
    return `[${contents.map((each) => describe(each, depth + 1)).join()}]`;
  };
  const add = (owner: string, name: string, value: unknown): void =>
    void variables.set(`${owner} ${name}`, { name, text: describe(value) });

  for (const [index, layer] of layers.entries()) {
    if (isRecipeCode(layer.constructor)) {
      code.add(layer.constructor);
      for (const [key, value] of propertiesOf(layer)) add(`layer ${index}`, `this.${key}`, value);
    } else if (isOwnClass(layer.constructor))
      // One of Lockstep's layers may be made of a function of the recipe.
      for (const each of Object.values(visibleVariables(layer.constructor)))
        if (isRecipeCode(each)) code.add(each);
  }
  let index = 0;
  // Iterating a set also visits the functions that are found on the way.
  for (const each of code) {
    const fields = propertiesOf(each).filter(([key]) => key !== 'prototype');
    for (const [name, value] of Object.entries(visibleVariables(each)))
      add(`${index}`, name, value);
    for (const [key, value] of fields)
      add(`${index}`, `${Reflect.get(each, 'name')}.${key}`, value);
    index += 1;
  }
  return { variables, code };
}

/** What an expression changes, if it is an assignment or a call such as `push`. */
function targetOf(node: SyntaxNode): SyntaxNode | undefined {
  if (node.type === 'UpdateExpression') return node.argument;
  if (node.type === 'AssignmentExpression') return node.left;
  if (node.type !== 'CallExpression' || node.callee.type !== 'MemberExpression') return undefined;
  const mutators = /^(push|pop|shift|unshift|splice|set|add|delete)$/;
  return mutators.test(nameOf(node.callee.property) ?? '') ? node.callee.object : undefined;
}

/** Finds the first statement in these functions that looks as if it changed a variable. */
function findChange(code: Iterable<object>, name: string): string | undefined {
  const changes = [...code].map(sourceOf).flatMap((source) =>
    (parseFunction(source)?.nodes ?? []).flatMap((node) => {
      const { start = 0, end = 0 } = targetOf(node) ?? {};
      const path = `${source.slice(start, end).replaceAll('[', '.')}.`;
      return path.startsWith(`${name}.`) ? [{ source, node }] : [];
    }),
  );
  // A plain assignment comes last, since a constructor has one too.
  const first =
    changes.find(({ node }) => !('operator' in node && node.operator === '=')) ?? changes[0];
  return first && placeOfSource(first.source, first.node.start);
}

/**
 * Reads the variables that a recipe's functions and layers can reach. Returns the function that
 * finds the first one that has changed since.
 */
export function rememberVariables(
  tf: Tf,
  functions: readonly unknown[],
  layers: readonly Layer[],
): () => ChangedVariable | undefined {
  const before = describeVariables(tf, functions, layers).variables;
  return () => {
    const { variables, code } = describeVariables(tf, functions, layers);
    const [, changed] =
      [...variables].find(([key, { text }]) => before.get(key)?.text !== text) ?? [];
    return changed && { name: changed.name, place: findChange(code, changed.name) };
  };
}
