/** Whether TensorFlow may compute products of float32 in TF32, on GPUs that have it. */
import { createRequire } from 'node:module';
import { readFileSync } from 'node:fs';
import type koffi from 'koffi';
import { commandFor, LockstepError } from '@lockstep/shared';

/** The C++ functions that set and get whether TensorFlow uses TF32. Its C interface has none. */
const names = [
  ['_ZN3tsl32enable_tensor_float_32_executionEb', '_ZN3tsl33tensor_float_32_execution_enabledEv'],
  // Until 2.12.
  [
    '_ZN10tensorflow32enable_tensor_float_32_executionEb',
    '_ZN10tensorflow33tensor_float_32_execution_enabledEv',
  ],
] as const;

/**
 * Allows or forbids TF32 to the TensorFlow that this process has loaded. Throws
 * `backend-unavailable` if it cannot be forbidden.
 */
export function allowTf32(isAllowed: boolean): void {
  const loaded = /\S*libtensorflow_framework\.so\S*/.exec(
    readFileSync('/proc/self/maps', 'utf8'),
  )?.[0];
  for (const [set, get] of names) {
    try {
      const library = (createRequire(import.meta.url)('koffi') as typeof koffi).load(
        loaded ?? 'libtensorflow_framework.so',
      );
      library.func(`void ${set}(bool)`)(isAllowed);
      if (library.func(`bool ${get}()`)() === isAllowed) return;
    } catch {
      // This version has other names, or there is no library.
    }
  }
  // By default TensorFlow uses TF32.
  if (isAllowed) return;
  throw new LockstepError(
    'backend-unavailable',
    `This TensorFlow build cannot switch TF32 on or off: run '${commandFor('lockstep-native')} --cuda' on this machine, to install a build that can.`,
  );
}
