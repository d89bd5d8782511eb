/**
 * Pins what a test installs from npm's registry, so that a new release of a dependency cannot fail
 * it.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from '../support/harness.ts';

interface LockedPackage {
  readonly version?: string;
  readonly link?: boolean;
}

/**
 * Returns `overrides` for npm and pnpm with the versions of package-lock.json. Of several versions,
 * each pins the ranges that allow it.
 */
export function lockedVersions(): Record<string, string> {
  const { packages } = JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8')) as {
    packages: Record<string, LockedPackage>;
  };
  const locked = Object.entries(packages)
    .filter(([path, { link }]) => path.includes('node_modules/') && link !== true)
    .map(([path, { version }]) => ({
      name: path.split('node_modules/').at(-1)!,
      version: version!,
    }));
  return Object.fromEntries(
    locked.map(({ name, version }) => {
      const hasSeveral = locked.some((other) => other.name === name && other.version !== version);
      return [hasSeveral ? `${name}@${version}` : name, version];
    }),
  );
}
