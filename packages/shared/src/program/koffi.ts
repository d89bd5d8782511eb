import { createRequire } from 'node:module';
import type koffi from 'koffi';

/**
 * koffi calls C on a stack of its own, of 2 MiB by default. TensorFlow is written for that of a
 * main thread on Linux.
 */
const stackBytes = 8 * 2 ** 20;

/**
 * Loads koffi, a library that calls functions of C libraries; undefined if it has no binary for
 * this system.
 */
export function loadKoffi(): typeof koffi | undefined {
  let loaded: typeof koffi | undefined;
  try {
    loaded = createRequire(import.meta.url)('koffi') as typeof koffi;
    if (loaded.config().sync_stack_size! < stackBytes)
      loaded.config({ sync_stack_size: stackBytes });
  } catch {
    // There is no binary. Or the user's program has loaded a library with it, after which its
    // settings stay.
  }
  return loaded;
}
