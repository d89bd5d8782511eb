/** Finds the libraries of `--libtensorflow DIR`. */
import { readdir, realpath } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { Failure } from './failure.ts';

/**
 * The paths, in the order of loading. They lie in `DIR/lib` (TensorFlow's C library) or in `DIR`
 * (the `tensorflow` of Python).
 */
export async function findOwnLibraries(path: string): Promise<string[]> {
  const root = await realpath(path).catch(() => undefined);
  if (root === undefined)
    throw new Failure(`--libtensorflow: there is no folder ${resolve(path)}.`);
  for (const directory of [join(root, 'lib'), root]) {
    const names = await readdir(directory).catch((): string[] => []);
    const pick = (stem: string): string | undefined =>
      ['.so.2', '.so', '.2.dylib', '.dylib']
        .map((ending) => stem + ending)
        .find((name) => names.includes(name));
    const framework = pick('libtensorflow_framework');
    const main = pick('libtensorflow_cc') ?? pick('libtensorflow');
    if (framework !== undefined && main !== undefined)
      return [join(directory, framework), join(directory, main)];
    if (names.includes('tensorflow.dll')) return [join(directory, 'tensorflow.dll')];
  }
  const wanted =
    'libtensorflow.so.2 or libtensorflow_cc.so.2 with libtensorflow_framework.so.2 (macOS: .dylib; Windows: tensorflow.dll)';
  throw new Failure(`--libtensorflow: neither ${join(root, 'lib')} nor ${root} holds ${wanted}.`);
}
