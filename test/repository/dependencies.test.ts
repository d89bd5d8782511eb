/**
 * What Lockstep depends on. The root is a package too, which holds the others
 * (scripts/prepare.mjs).
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { root } from '../support/harness.ts';

type Manifest = Readonly<Record<string, Readonly<Record<string, unknown>> | string | undefined>>;
const read = (folder: string): Manifest =>
  JSON.parse(readFileSync(join(root, folder, 'package.json'), 'utf8')) as Manifest;

test('the root package has the dependencies and the version of its workspaces', () => {
  const whole = read('.');
  const parts = [
    'compiler',
    'shared',
    'data',
    'models',
    'tensorflow',
    'outputs',
    'coordinator',
    'worker',
  ].map((name) => read(`packages/${name}`));
  for (const kind of [
    'dependencies',
    'optionalDependencies',
    'peerDependencies',
    'peerDependenciesMeta',
  ]) {
    const needed = parts.flatMap((part) => Object.entries(part[kind] ?? {}));
    assert.deepEqual(
      whole[kind],
      Object.fromEntries(needed.filter(([name]) => !name.startsWith('@lockstep/'))),
      kind,
    );
    for (const [name, version] of needed)
      if (name.startsWith('@lockstep/')) assert.equal(version, whole['version'], name);
  }
  for (const part of parts) assert.equal(part['version'], whole['version']);
});
