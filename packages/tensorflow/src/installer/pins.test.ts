import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { describe, test } from 'node:test';
import { system, systemTarget } from '@lockstep/shared';
import { npmPins } from './npm-packages.ts';
import { pins } from './pins.ts';

describe('installer pins', () => {
  test('pinned package versions match package-lock.json', () => {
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

  test('recommends lockstep-native only on platforms that it supports', () => {
    assert.equal(system.hasNativeBackends, systemTarget in pins.tensorflow);
    assert.equal(system.hasCudaBackend, systemTarget in pins.cuda);
  });
});
