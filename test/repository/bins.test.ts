/** What a bin runs before its bundle: packages/shared/start. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { transformSync } from 'esbuild';
import { bins, root } from '../support/harness.ts';

const launcher = join(root, 'packages/shared/start');
const { whyNotRuntime } = await import(pathToFileURL(join(launcher, 'runtime.js')).href);
const programs = [...Object.values(bins), join(root, 'packages/tensorflow/bin/lockstep-native.js')];

describe('the launcher of the bins', () => {
  test('accepts the releases of Node that package.json names, and no other runtime', () => {
    const { engines } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
    assert.equal(engines.node, '^20.19 || >=22.12');
    for (const node of ['20.19.0', '20.20.2', '22.12.0', '23.0.0', '26.1.0'])
      assert.equal(whyNotRuntime({ node }), undefined);
    for (const node of ['12.22.9', '18.20.8', '20.9.0', '20.18.3', '21.19.0', '22.11.0'])
      assert.match(whyNotRuntime({ node }), new RegExp(`22.12 or newer, but this is Node ${node}`));
    assert.match(whyNotRuntime({ node: '24.3.0', bun: '1.5.0' }), /not run in Bun/);
    assert.match(whyNotRuntime({ node: '24.3.0', deno: '2.5.0' }), /not run in Deno/);
  });

  test('has only syntax that Node 12 can parse', () => {
    const files = readdirSync(launcher).map((name) => join(launcher, name));
    for (const file of [...files, ...programs, join(root, 'scripts/build-if-changed.mjs')]) {
      const [lowered, written] = ['node12.22', 'esnext'].map(
        (target) => transformSync(readFileSync(file, 'utf8'), { target }).code,
      );
      assert.equal(lowered!.replaceAll('"node:', '"'), written!.replaceAll('"node:', '"'), file);
    }
  });
});
