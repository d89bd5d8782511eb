/**
 * The objects in a bucket that are no files of the run. Where the store refuses to delete NAME, the
 * marker `.deleted/NAME` hides it, and its bytes stay as the bucket's policy intends. A marker
 * cannot be deleted either, so it is revoked by making it empty. Pure.
 */
import type { StoredObject } from './bucket.ts';

/** The object with which a coordinator tries its permissions. */
export const probeName = '.write-test';
export const markerFolder = '.deleted/';
/** The folder with the claims of coordinators (`claim.ts`). */
export const claimFolder = '.claims/';

/** The names that count as deleted. */
export function markedNames(listed: readonly StoredObject[]): Set<string> {
  return new Set(
    listed
      .filter(({ name, bytes }) => name.startsWith(markerFolder) && bytes > 0)
      .map(({ name }) => name.slice(markerFolder.length)),
  );
}

/** The objects of a listing that belong to the run. */
export function liveObjects(listed: readonly StoredObject[]): StoredObject[] {
  const marked = markedNames(listed);
  return listed.filter(
    ({ name }) =>
      name !== probeName &&
      !name.startsWith(markerFolder) &&
      !name.startsWith(claimFolder) &&
      !marked.has(name),
  );
}
