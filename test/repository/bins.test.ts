/**
 * A bin builds the project when its program is missing. One that looks for a file which no build
 * writes would build at every start.
 */
import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { root } from '../support/harness.ts';

for (const [name, bin] of Object.entries({
  coordinator: 'coordinator.js',
  worker: 'worker.js',
  tensorflow: 'lockstep-native.js',
}))
  test(`the launcher ${bin} points to a file that the build writes`, () => {
    const folder = join(root, 'packages', name, 'bin');
    const [, program] =
      /new URL\('(\.\.\/dist\/[^']+)'/.exec(readFileSync(join(folder, bin), 'utf8')) ?? [];
    assert.ok(
      program !== undefined && existsSync(join(folder, program)),
      `${program} is not built`,
    );
  });
