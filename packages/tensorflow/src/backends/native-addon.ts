/**
 * Makes tfjs-node load the addon that `lockstep-native` built, by answering in place of `find` of `@mapbox/node-pre-gyp`. Load tfjs-node
 * with `createRequire(import.meta.url)`: a module loaded by `import` may get other copies of what it requires if a loader such as tsx is
 * active.
 */
import { existsSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join, resolve } from 'node:path';
import { LockstepError } from '@lockstep/shared';
import { installCommand } from '../../native/install-command.mjs';
import { storeDirectory } from '../../native/store-directory.mjs';

export type NativeKind = 'tensorflow' | 'cuda';

const packages = { tensorflow: '@tensorflow/tfjs-node', cuda: '@tensorflow/tfjs-node-gpu' } as const;

export function nativeCommand(kind: NativeKind): string {
  return `npx --no -- lockstep-native${kind === 'cuda' ? ' --cuda' : ''}`;
}

/** Whether there is an addon for TensorFlow on the CPU, by `lockstep-native` or by tfjs-node's own install script. Nothing is loaded. */
export function isNativeInstalled(): boolean {
  const stock = attempt(() => createRequire(import.meta.url).resolve(`${packages.tensorflow}/lib/napi-v8/tfjs_binding.node`));
  return stock !== undefined || existsSync(join(storeDirectory(), 'tensorflow'));
}

interface Build {
  readonly package: string;
  readonly version: string;
  readonly files: readonly { readonly path: string }[];
}

/** The path of the addon that `lockstep-native` built, if it has. Throws 'backend-unavailable' for a build that does not fit. */
export function builtAddon(kind: NativeKind): string | undefined {
  const directory = join(storeDirectory(), kind);
  if (!existsSync(directory)) return undefined;
  const fault = faultOf(kind, directory);
  if (fault !== undefined) throw new LockstepError('backend-unavailable', fault);
  return join(directory, 'tfjs_binding.node');
}

/** Makes tfjs-node, if required next, load the addon that `lockstep-native` built. Throws as `builtAddon`. */
export function useNativeAddon(kind: NativeKind): string | undefined {
  const addon = builtAddon(kind);
  if (addon !== undefined) redirectAddon(packages[kind], addon);
  return addon;
}

/** Says in a sentence why a build of the addon cannot be used; undefined if it can. */
function faultOf(kind: NativeKind, directory: string): string | undefined {
  const addon = `The native addon in ${directory}`;
  const again = `run ${nativeCommand(kind)}`;
  const build = attempt(() => JSON.parse(readFileSync(join(directory, 'build.json'), 'utf8')) as Build);
  if (build === undefined) return `${addon} has no readable build.json; ${again}.`;
  const missing = build.files.map((file) => resolve(directory, file.path)).find((path) => !existsSync(path));
  if (missing !== undefined) return `${addon} lacks ${missing}; ${again}.`;
  const installed = attempt(() => (createRequire(import.meta.url)(`${packages[kind]}/package.json`) as { version: string }).version);
  if (installed === undefined) return `${packages[kind]} is not installed: run '${installCommand(packages[kind])}'.`;
  if (build.version === installed) return undefined;
  return `${addon} was built for ${build.package} ${build.version} and ${installed} is installed; ${again}.`;
}

function attempt<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

interface NodePreGyp {
  readonly find: (packageJson: string, options?: unknown) => string;
}

export function redirectAddon(packageName: string, addonPath: string): void {
  const manifest = createRequire(import.meta.url).resolve(`${packageName}/package.json`);
  const packageRequire = createRequire(manifest);
  const real = packageRequire('@mapbox/node-pre-gyp') as NodePreGyp;
  const entry = packageRequire.cache[packageRequire.resolve('@mapbox/node-pre-gyp')];
  if (!entry) throw new Error('node-pre-gyp is not in the cache of modules right after it was required');
  const find: NodePreGyp['find'] = (packageJson, options) =>
    resolve(packageJson) === manifest ? addonPath : real.find(packageJson, options);
  // `find` is a getter on the real module, so it cannot be assigned; everything else is inherited.
  entry.exports = Object.create(real, { find: { value: find, enumerable: true } }) as NodePreGyp;
}
