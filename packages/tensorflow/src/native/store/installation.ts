/** Finds the TensorFlow that `lockstep-native` has installed. */
import { existsSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join, resolve } from 'node:path';
import { commandFor, LockstepError } from '@lockstep/shared';
import { storeDirectory } from './store-directory.ts';

export type NativeKind = 'tensorflow' | 'cuda';

/** The packages whose JavaScript runs on the libraries. */
export const tfjsNodePackages = {
  tensorflow: '@tensorflow/tfjs-node',
  cuda: '@tensorflow/tfjs-node-gpu',
} as const;

/** build.json, in each folder of the store. Paths are relative to that folder, or absolute. */
export interface BuildRecord {
  readonly files: readonly { readonly path: string; readonly bytes: number }[];
}

export interface TensorFlowRecord extends BuildRecord {
  /** Its version. */
  readonly tensorflow: string;
  /** Absent for a TensorFlow of the user's own. */
  readonly wheels?: readonly { readonly name: string; readonly version: string }[] | undefined;
  /** In the order of loading. An installation without them is damaged, and is installed again. */
  readonly libraries?: readonly string[];
}

export interface Installation {
  readonly directory: string;
  /** The paths of TensorFlow's libraries, in the order of loading. */
  readonly libraries: readonly string[];
}

export function nativeCommand(kind: NativeKind): string {
  return `${commandFor('lockstep-native')}${kind === 'cuda' ? ' --cuda' : ''}`;
}

/**
 * Whether there is a TensorFlow of this kind, by `lockstep-native` or by tfjs-node's own install
 * script. Nothing is loaded.
 */
export function isNativeInstalled(kind: NativeKind = 'tensorflow'): boolean {
  return isInStore(kind) || resolves(`${tfjsNodePackages[kind]}/lib/napi-v8/tfjs_binding.node`);
}

/** Whether `lockstep-native` has installed a TensorFlow of this kind. */
export function isInStore(kind: NativeKind): boolean {
  return existsSync(join(storeDirectory(), kind));
}

/** The build.json of a folder of the store, given by name or by path. Undefined if unreadable. */
export function readRecord(name: string): TensorFlowRecord | undefined {
  try {
    const record = JSON.parse(
      readFileSync(resolve(storeDirectory(), name, 'build.json'), 'utf8'),
    ) as TensorFlowRecord;
    return Array.isArray(record.files) ? record : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Finds the installed TensorFlow of a kind; undefined if there is none. Throws
 * `backend-unavailable` for an installation that is damaged.
 */
export function findInstallation(kind: NativeKind): Installation | undefined {
  const directory = join(storeDirectory(), kind);
  if (!existsSync(directory)) return undefined;
  const refuse = (fault: string): never => {
    throw new LockstepError(
      'backend-unavailable',
      `The TensorFlow in ${directory} ${fault}; run ${nativeCommand(kind)}.`,
    );
  };
  const record = readRecord(kind) ?? refuse('has no readable build.json');
  const files = record.files.map(({ path }) => resolve(directory, path));
  const missing = files.find((path) => !existsSync(path));
  if (missing !== undefined) refuse(`lacks ${missing}`);
  const libraries = record.libraries ?? refuse('has a build.json that names no libraries');
  return { directory, libraries: libraries.map((path) => resolve(directory, path)) };
}

/** The folder of the store that gets tfjs-node if npm has left it out. */
export const packagesFolder = (kind: NativeKind): string => `npm.${kind}`;

/**
 * Returns the specifier by which to require a package: its name if npm has installed it, else the
 * path of the store's copy. Undefined if there is neither.
 */
export function findPackage(
  kind: NativeKind,
  name: string = tfjsNodePackages[kind],
): string | undefined {
  return [name, join(storeDirectory(), packagesFolder(kind), 'node_modules', name)].find(resolves);
}

function resolves(request: string): boolean {
  try {
    createRequire(import.meta.url).resolve(request);
    return true;
  } catch {
    return false;
  }
}
