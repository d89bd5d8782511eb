/** How 0.1.0 read NumPy's arrays, for the runs that it began. */
import { readsAsIn, type Understanding } from '../common/understanding.ts';

/** Whether true is the pixel 1, and not white. */
export const readsTrueAsOne = (understood: Understanding | undefined): boolean => readsAsIn(understood, '0.1.0');

/** Whether the names of arrays tell no splits: 0.1.0 knew only the endings `_train` and `_test`, in an archive. */
export const isOneSplit = (understood: Understanding | undefined, inArchive: readonly string[] = []): boolean =>
  readsAsIn(understood, '0.1.0') && !hasSplitEndings(inArchive);

export const hasSplitEndings = (names: readonly string[]): boolean => names.some((name) => /_(train|test)$/.test(name));
