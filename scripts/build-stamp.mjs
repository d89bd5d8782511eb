// Tells whether the last build is still current, by the sizes and times of the files that it has read
// and written.
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

const stampFile = 'node_modules/.cache/lockstep/build-stamp';
const sources = [
  'packages',
  'scripts',
  'docs',
  'package.json',
  'tsconfig.base.json',
  'node_modules/.package-lock.json',
];

/** Returns a hash of the files that a build reads, and one of those that it writes. */
export function hashFiles(root) {
  const [read, written] = [createHash('sha256'), createHash('sha256')];
  const manual = join(root, 'packages/shared/docs');
  const visit = (path, hash) => {
    const stats = statSync(path, { throwIfNoEntry: false });
    if (!stats?.isDirectory())
      return void hash.update(`${path} ${stats?.size} ${stats?.mtimeMs}\n`);
    for (const name of readdirSync(path).sort()) {
      const child = join(path, name);
      if (name !== 'node_modules')
        visit(child, name === 'dist' || child === manual ? written : hash);
    }
  };
  for (const source of sources) visit(join(root, source), read);
  return { read: read.digest('hex'), written: written.digest('hex') };
}

/** Notes a finished build. `before`: `hashFiles` at its start, since sources may change meanwhile. */
export function stampBuild(root, before) {
  const file = join(root, stampFile);
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, JSON.stringify({ read: before.read, written: hashFiles(root).written }));
}

export function isBuildCurrent(root) {
  const file = join(root, stampFile);
  return existsSync(file) && readFileSync(file, 'utf8') === JSON.stringify(hashFiles(root));
}
