import type { LibraryHandle } from 'koffi';
import { loadKoffi, system } from '@lockstep/shared';

const RTLD_LAZY = 1;

/**
 * Loads a C library until the process ends. Throws a plain Error if it does not load.
 *
 * koffi closes its libraries when Node shuts down, while TensorFlow's threads still run and its
 * exit handlers are yet to be called. So the library is opened a second time, and that is never
 * closed.
 */
export function loadLibrary(path: string): LibraryHandle {
  const koffi = loadKoffi();
  if (koffi === undefined)
    throw new Error('koffi, which calls C libraries, is not installed for this system');
  const library = koffi.load(path, { lazy: true });
  if (system.api === 'win32') koffi.load('kernel32.dll').func('void *LoadLibraryW(str16)')(path);
  else koffi.load(null).func('void *dlopen(str, int)')(path, RTLD_LAZY);
  return library;
}
