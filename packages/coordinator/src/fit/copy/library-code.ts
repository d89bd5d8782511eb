/** Tells the functions of TensorFlow.js from a script's, and finds those that a script has put into it. */
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { isOwnClass, outerVariables } from '@lockstep/models/core';
import type { Tf } from '@lockstep/shared';
import { sourceOf, textOf } from './function-source.ts';

/** The text of each loaded file of TF.js that has layers, operations or gradients, by its path. */
const files = new Map<string, string>();
const known = new Map<string, boolean>();
/** Functions are mostly asked for in the order of their file, so a search begins at the last find. */
let lastFind = { file: '', index: 0 };

function isInFiles(text: string): boolean {
  for (const file of [lastFind.file, ...files.values()]) {
    const near = file.indexOf(text, file === lastFind.file ? lastFind.index : 0);
    const index =
      near < 0 && file === lastFind.file ? file.lastIndexOf(text, lastFind.index) : near;
    if (index < 0) continue;
    lastFind = { file, index };
    return true;
  }
  return false;
}

function readNewFiles(): void {
  for (const path of Object.keys(createRequire(import.meta.url).cache))
    if (/@tensorflow[/\\]tfjs(-core|-layers)?[/\\].*\.js$/.test(path) && !files.has(path))
      files.set(path, readFileSync(path, 'utf8'));
}

/** Lockstep's repairs of TF.js have this property. Workers have them too. */
const repairMark = Symbol.for('lockstep.repair');

/** Whether a function is written in TensorFlow.js, or is one of Lockstep's repairs of it. */
export function isLibraryCode(code: object): boolean {
  const text = textOf(code);
  if (!known.has(text)) known.set(text, isInFiles(text) || (readNewFiles(), isInFiles(text)));
  return known.get(text)! || repairMark in code;
}

/** A method or a function that a script has put into TF.js, where workers have another or none. */
export interface Patch {
  readonly holder: object;
  readonly key: string;
  /** As a script writes it, such as `Dense.prototype.call`. */
  readonly name: string;
}

const patchesIn = (holder: object, path: string): Patch[] =>
  Object.entries(Object.getOwnPropertyDescriptors(holder))
    .filter(([key, { value }]) => key !== 'constructor' && typeof value === 'function')
    .filter(([, { value, writable }]) => writable === true && !isLibraryCode(value as object))
    .map(([key]) => ({ holder, key, name: `${path}.${key}` }));

/** The method of TF.js that a patch has replaced, if the patch keeps that in a variable, as a wrapper does. */
export function findReplacedMethod({ holder, key, name }: Patch): unknown {
  const patch = Reflect.get(holder, key) as object;
  const source = sourceOf(patch);
  return Object.values(source ? outerVariables(patch, source.expression) : {}).find(
    (each) => typeof each === 'function' && isInFiles(` ${name} = ${textOf(each)}`),
  );
}

/** Lists these classes of TF.js, those that all models use, and all that they extend. */
function withAncestors(tf: Tf, classes: Iterable<unknown>): Function[] {
  const types = new Set([tf.Sequential, tf.LayerVariable, ...classes] as Function[]);
  for (const type of types) {
    const parent = Object.getPrototypeOf(type) as Function;
    if (parent.prototype !== undefined && !isOwnClass(parent)) types.add(parent);
  }
  return [...types];
}

/**
 * Takes away the plain values that a script has added to `Math` or to the prototypes of TF.js, which
 * workers lack. Returns the function that puts them back.
 */
export function hideAddedFields(tf: Tf, classes: Iterable<unknown>): () => void {
  const prototypes = withAncestors(tf, [tf.Tensor, ...classes]).map(
    (type): object => type.prototype,
  );
  const added = [Math, ...prototypes].flatMap((holder) =>
    Object.entries(Object.getOwnPropertyDescriptors(holder))
      .filter(([, { enumerable, value }]) => enumerable === true && value !== undefined)
      .filter(([, { value }]) => holder === Math || typeof value !== 'function')
      .map(([key, descriptor]) => ({ holder, key, descriptor })),
  );
  for (const { holder, key } of added) Reflect.deleteProperty(holder, key);
  return () => {
    for (const { holder, key, descriptor } of added) Object.defineProperty(holder, key, descriptor);
  };
}

/**
 * Finds the patches of these classes of TF.js, and of those that all models use. `isThorough`: also of
 * the tensors' methods and the namespaces, which only a script's code calls.
 */
export function findPatches(tf: Tf, classes: Iterable<unknown>, isThorough: boolean): Patch[] {
  const types = withAncestors(tf, isThorough ? [...classes, tf.Tensor] : classes);
  const namespaces = ['losses', 'metrics', 'image', 'linalg', 'signal', 'spectral'] as const;
  return [
    ...types.flatMap(({ prototype, name }) => patchesIn(prototype, `${name}.prototype`)),
    ...(isThorough ? namespaces.flatMap((name) => patchesIn(tf[name], `tf.${name}`)) : []),
  ];
}

/** The namespace of TF.js without what a CommonJS script has added to it. Its own are mostly getters. */
export function withoutAdditions(tf: Tf): Tf {
  const isShipped = (name: string): boolean =>
    Object.getOwnPropertyDescriptor(tf, name)!.writable !== true || isInFiles(`exports.${name} =`);
  readNewFiles();
  return Object.fromEntries(Object.entries(tf).filter(([name]) => isShipped(name))) as Tf;
}

/** Lists the kernels whose gradient a script has registered. */
export function findOwnGradients(): string[] {
  // TF.js has no function that lists gradients.
  const registries = Reflect.get(globalThis, '_tfGlobals') as Map<string, unknown>;
  const gradients = registries.get('gradRegistry') as Map<string, { readonly gradFunc: object }>;
  return [...gradients]
    .filter(([, { gradFunc }]) => !isLibraryCode(gradFunc))
    .map(([name]) => name);
}
