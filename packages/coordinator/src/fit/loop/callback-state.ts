/** Notices a callback that remembers its best epoch, which a restart could not restore. */
import { types } from 'node:util';
import { bindingOf, parseFunction, type SyntaxNode, visibleVariables } from '@lockstep/models/core';

/** An object with more fields is data, such as a vocabulary, and is not read in every epoch. */
const mostFields = 1000;
const largeObjects = new WeakSet<object>();

function fieldsOf(holder: unknown, prefix: string): (readonly [string, unknown])[] {
  if (typeof holder !== 'object' || holder === null || largeObjects.has(holder)) return [];
  const names = Object.keys(holder);
  if (names.length > mostFields) largeObjects.add(holder);
  // Descriptors, so that no getter of the script runs.
  return (names.length > mostFields ? [] : names).map(
    (name) => [prefix + name, Object.getOwnPropertyDescriptor(holder, name)?.value] as const,
  );
}

const isPlain = (value: unknown): boolean =>
  typeof value === 'object' &&
  value !== null &&
  !types.isProxy(value) &&
  Object.getPrototypeOf(value) === Object.prototype;

/** The script's function for the end of an epoch, and its `this`. */
function hookOf(callback: object): { readonly hook: unknown; readonly self: unknown } {
  // A `tf.CustomCallback` has the script's function as `epochEnd`.
  let hook: unknown = Reflect.get(callback, 'epochEnd') ?? Reflect.get(callback, 'onEpochEnd');
  let self: unknown = callback;
  while (typeof hook === 'function' && String(hook).includes('[native code]')) {
    const binding = bindingOf(hook);
    [hook, self] = [binding?.target, binding?.given[0] ?? self];
  }
  return { hook, self };
}

/** The fields of `self`, the variables around `hook`, and the fields of plain objects among these. */
function readState(hook: unknown, self: unknown): Map<string, unknown> {
  const variables = typeof hook === 'function' ? visibleVariables(hook) : {};
  const held = [...fieldsOf(self, 'this.'), ...Object.entries(variables)];
  const inner = held.flatMap(([name, value]) =>
    isPlain(value) ? fieldsOf(value, `${name}.`) : [],
  );
  return new Map([...held, ...inner]);
}

/**
 * Whether every call of `hook` overwrites `name`, or the object that has it, before it reads it, as in
 * `last = logs.loss`. A restart then loses nothing that the next epoch would use.
 */
function isOverwritten(hook: unknown, name: string): boolean {
  const source = String(hook);
  const nodes = parseFunction(source)?.nodes ?? [];
  const textOf = ({ start, end }: SyntaxNode): string => source.slice(start, end);
  const own = nodes.find(({ type }) => type.includes('Function'));
  if (own === undefined || !('params' in own)) return false;
  const steps =
    own.body.type === 'BlockStatement'
      ? own.body.body.map((each) => (each.type === 'ExpressionStatement' ? each.expression : each))
      : [own.body];
  return steps.some((step) => {
    if (step.type !== 'AssignmentExpression' || step.operator !== '=') return false;
    const target = textOf(step.left);
    if (!`${name}.`.startsWith(`${target}.`)) return false;
    // The name after a point, as in `loss = logs.loss`, is not the variable.
    const isRead = (node: SyntaxNode): boolean =>
      node !== step.left && textOf(node) === target && source[node.start - 1] !== '.';
    return !nodes.some(
      (node) => node.start < step.end && (node.type === 'ReturnStatement' || isRead(node)),
    );
  });
}

/**
 * Returns a function that tells whether the callback has since noted one of the epoch's scores, as in
 * `best = logs.val_loss`, or has replaced an array, as by one of weights.
 */
export function watchState(callback: object, scores: readonly number[]): () => boolean {
  const { hook, self } = hookOf(callback);
  const before = readState(hook, self);
  const isKept = (value: unknown): boolean =>
    Array.isArray(value) || ArrayBuffer.isView(value) || scores.includes(value as number);
  return () =>
    [...readState(hook, self)].some(
      ([name, value]) =>
        !Object.is(value, before.get(name)) && isKept(value) && !isOverwritten(hook, name),
    );
}
