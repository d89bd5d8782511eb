import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { system, systemTarget } from '@lockstep/shared';
import { npmPins } from './npm-packages.ts';
import { pins } from './pins.ts';

test("the store's copies of packages are those of package-lock.json", () => {
  const { packages } = JSON.parse(
    readFileSync(new URL('../../../../package-lock.json', import.meta.url), 'utf8'),
  ) as {
    packages: Record<string, { version: string; integrity: string }>;
  };
  for (const [name, [version, sha512]] of Object.entries(npmPins)) {
    const locked = packages[`node_modules/${name}`]!;
    assert.deepEqual([version, `sha512-${sha512}`], [locked.version, locked.integrity], name);
  }
});

test('lockstep-native is advised exactly where it has a library', () => {
  assert.equal(system.hasNativeBackends, systemTarget in pins.tensorflow);
});
