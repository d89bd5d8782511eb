/** Notices a callback that remembers its best epoch, which a restart could not restore. */
import { visibleVariables } from '@lockstep/models/core';

const isPlain = (value: unknown): value is object =>
  typeof value === 'object' && value !== null && Object.getPrototypeOf(value) === Object.prototype;

const fieldsOf = (holder: object, prefix: string): (readonly [string, unknown])[] =>
  // Descriptors, so that no getter of the script runs.
  Object.entries(Object.getOwnPropertyDescriptors(holder)).map(
    ([name, { value }]) => [prefix + name, value] as const,
  );

/** The callback's fields, the variables around its `onEpochEnd`, and the fields of plain objects among these. */
function readState(callback: object): Map<string, unknown> {
  // A `tf.CustomCallback` has the script's function as `epochEnd`.
  const hook: unknown = Reflect.get(callback, 'epochEnd') ?? Reflect.get(callback, 'onEpochEnd');
  const variables = typeof hook === 'function' ? visibleVariables(hook) : {};
  const held = [...fieldsOf(callback, 'this.'), ...Object.entries(variables)];
  const inner = held.flatMap(([name, value]) =>
    isPlain(value) ? fieldsOf(value, `${name}.`) : [],
  );
  return new Map([...held, ...inner]);
}

/**
 * Returns a function that tells whether the callback has since noted one of the epoch's scores, as in
 * `best = logs.val_loss`, or has replaced an array, as by one of weights.
 */
export function watchState(callback: object, scores: readonly number[]): () => boolean {
  const before = readState(callback);
  const isKept = (value: unknown): boolean =>
    Array.isArray(value) || ArrayBuffer.isView(value) || scores.includes(value as number);
  return () =>
    [...readState(callback)].some(([name, value]) => value !== before.get(name) && isKept(value));
}
