/**
 * Loads tfjs-node on our binding. It asks `@mapbox/node-pre-gyp` for the path of its addon, checks
 * that there is such a file, and requires it. Both requests are answered here, while it loads.
 */
import { createRequire, Module } from 'node:module';
import { openBinding } from './binding.ts';

/**
 * By `require`: a module loaded by `import` may get other copies of what it requires if a loader
 * such as tsx is active.
 */
const require = createRequire(import.meta.url);

/**
 * Requires tfjs-node, which registers its backend and kernels with TF.js, on these libraries.
 * Throws if one of them does not load.
 */
export function requireTfjsNode(request: string, libraries: readonly string[]): void {
  const addonPath = libraries.at(-1)!;
  const tf: unknown = require('@tensorflow/tfjs');
  const originalRequire = Module.prototype.require;
  Module.prototype.require = function (this: Module, id: string): unknown {
    if (id === '@mapbox/node-pre-gyp') return { find: () => addonPath };
    // A copy in the store has no TF.js beside it.
    if (id === '@tensorflow/tfjs') return tf;
    return id === addonPath ? openBinding(libraries) : originalRequire.call(this, id);
  };
  try {
    require(request);
  } finally {
    Module.prototype.require = originalRequire;
  }
}
