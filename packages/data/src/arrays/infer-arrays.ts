/** Decides how files of arrays are read. */
import { basename } from 'node:path';
import { idxSetsAmong } from './idx-dataset.ts';
import type { ArraysSpec } from './spec.ts';

/** `paths`: the files of the training split. */
export function inferArrays(paths: readonly string[]): ArraysSpec {
  const [set = ''] = idxSetsAmong(paths.map((path) => basename(path)));
  return {
    kind: 'arrays',
    // EMNIST stores its images with rows and columns exchanged.
    isTransposed: /^emnist/i.test(set),
    findsSplitsInNames: true,
    readsTrueAsWhite: true,
    readsFortranOrder: true,
  };
}
