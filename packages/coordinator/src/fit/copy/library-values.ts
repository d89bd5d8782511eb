/** The values of a script that are not copied: those that workers have too, and those of Node and Lockstep. */
import { builtinModules, createRequire } from 'node:module';
import { libraryRoots } from '@lockstep/models/core';
import type { Tf } from '@lockstep/shared';

const libraries = new WeakMap<Tf, ReadonlyMap<unknown, readonly string[]>>();

function findPaths(tf: Tf): ReadonlyMap<unknown, readonly string[]> {
  const paths = new Map<unknown, readonly string[]>();
  const add = (value: unknown, path: readonly string[], depth: number): void => {
    if (Object(value) !== value || paths.has(value)) return;
    paths.set(value, path);
    if (depth > 0 && (typeof value === 'object' || path.length === 1))
      for (const name of Object.getOwnPropertyNames(value))
        add(Reflect.get(value as object, name), [...path, name], depth - 1);
  };
  for (const [name, root] of Object.entries(libraryRoots(tf)))
    add(root, [name], root === tf ? 2 : Number(root !== tf.engine() && root !== tf.env()));
  return paths;
}

/** The path by which workers find a value from `libraryRoots`; undefined if they have none. */
export function libraryPath(tf: Tf, value: object): readonly string[] | undefined {
  if (!libraries.has(tf)) libraries.set(tf, findPaths(tf));
  // Compilers and tfjs-node copy the namespace.
  const { tidy, layers } = value as Partial<Tf>;
  const isNamespace = tidy === tf.tidy || layers === tf.layers;
  return libraries.get(tf)!.get(isNamespace ? tf : value);
}

let ofNode: ReadonlySet<unknown> | undefined;

/** Whether a value is one of Node's modules, a function of one, or a global such as `process`. */
export function isOfNode(value: object): boolean {
  if (ofNode === undefined) {
    // A script can only have the modules that are loaded, and loading the others would take long.
    const loaded = new Set(Reflect.get(process, 'moduleLoadList') as string[]);
    const modules = builtinModules
      .filter((name) => loaded.has(`NativeModule ${name}`) && !name.startsWith('_'))
      .map((name) => createRequire(import.meta.url)(name) as object);
    const functions = modules
      .flatMap((module) => Object.values(Object.getOwnPropertyDescriptors(module)))
      .flatMap((property): unknown[] =>
        typeof property.value === 'function' ? [property.value] : [],
      );
    ofNode = new Set([globalThis, process, performance, Date, ...modules, ...functions]);
  }
  const isRequire = typeof value === 'function' && Reflect.get(value, 'cache') === loadedModules;
  return isRequire || ofNode.has(value);
}

const loadedModules = createRequire(import.meta.url).cache;
const ofLockstep = new Set<unknown>();

/** Names the functions of Lockstep that only a script can call. */
export function keepInScript(functions: readonly unknown[]): void {
  for (const each of functions) ofLockstep.add(each);
}

/** Whether a value is a function of `keepInScript`, or the module that exports them all. */
export function isOfLockstep(value: object): boolean {
  const exports = (name: string): boolean => ofLockstep.has(Reflect.get(value, name));
  return ofLockstep.has(value) || (exports('loadPredictor') && exports('fit'));
}
