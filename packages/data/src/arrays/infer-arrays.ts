/** Decides how files of arrays are read. */
import { basename } from 'node:path';
import type { ArraysSpec } from '../specs/arrays.ts';
import { idxSetsAmong } from './idx-dataset.ts';

/** `paths`: the files of the training split. */
export function inferArrays(paths: readonly string[]): ArraysSpec {
  const [set = ''] = idxSetsAmong(paths.map((path) => basename(path)));
  return {
    kind: 'arrays',
    // EMNIST stores its images with rows and columns exchanged.
    isTransposed: /^emnist/i.test(set),
  };
}
